import { type Service, WaitReason } from '../../../proto/index.ts'
import { volumeOfMount, PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isReverting } from '../../../services/project/seed.ts'
import { type WaitFlags, timeoutOf } from '../../commands/wait.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { type OperationState, waitForOperation } from '../../wait/operation.ts'
import { waitLimitMs } from '../../wait/poll.ts'
import { waitOf } from '../../../services/wait/wait.ts'

/**
 * Waits until a rollback has restored the files in the services' volumes, and reports the files
 * that it skipped.
 * @throws Failure if the files could not be restored, on Ctrl-C or on timeout
 */
export async function waitForFiles(
  context: CommandContext,
  api: Api,
  stack: string,
  services: readonly Service[],
  flags: WaitFlags,
): Promise<void> {
  const mounts = services.flatMap(({ spec }) => spec?.task?.container?.mounts ?? [])
  const names = new Set(
    mounts
      .filter(mount => mount.bindVolume || PATH_LABEL in mount.volumeLabels)
      .map(mount => volumeOfMount(mount)?.name),
  )
  if (names.size === 0) return
  const reported = new Set<string>()
  const poll = async (): Promise<OperationState<true>> => {
    const { volumes } = await api.control.listVolumes({})
    const mounted = volumes.filter(volume => names.has(nameOf(volume)))
    for (const { seed, spec } of mounted) {
      const text = `${spec?.annotations?.labels[PATH_LABEL]}: ${seed?.problem}`
      if (seed?.failed)
        throw new Failure(text, {
          next: [
            `fix the cause, and roll back to the same revision again: skein stack rollback --to REVISION ${stack}`,
          ],
        })
      if (seed?.problem && !reported.has(text)) context.stderr.write(`Warning: ${text}\n`)
      reported.add(text)
    }
    const reverting = mounted.find(({ seed }) => isReverting(seed))
    if (!reverting) return { result: true }
    return { wait: waitOf(WaitReason.WAIT_FILE_ROLLBACK, { subject: nameOf(reverting) }) }
  }
  const operation = { name: 'files', continues: 'files are still being rolled back', poll }
  await waitForOperation(context, operation, { timeoutMs: waitLimitMs(context, timeoutOf(flags)) })
}

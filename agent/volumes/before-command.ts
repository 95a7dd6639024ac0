// Runs the `--before` command in one of the containers that use the volume.
import type { BackupOrder, VolumeBackup, BackupMember, VolumeReport } from '../../proto/index.ts'
import { abortable } from '../../runtime/abort.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { hasCode, StatusError } from '../../runtime/errors.ts'
import { shellQuote } from '../../runtime/text.ts'
import type { EngineVolumes, VolumeUser } from './engine-volumes.ts'
import { claim, recordKey, type SuspensionDeps } from './suspension.ts'

/**
 * Timeout for the pre-backup (`--before`) command. It is the same as the timeout for the backup
 * itself.
 */
const BEFORE_MS = 24 * 3_600_000
const POLL_MS = 200
/**
 * The ways to run a command so that any failure in a pipeline fails it, best first. An image whose
 * `sh` lacks the option has dash, and `xpg_echo` makes bash treat backslashes as dash does.
 */
const WITH_PIPEFAIL: readonly ((command: string) => string)[] = [
  command => `set -o pipefail; ${command}`,
  command => `exec bash -O xpg_echo -o pipefail -c ${shellQuote(command)}`,
]

type CommandOutcome = Pick<VolumeReport, 'uncheckedCommand'>

/**
 * Runs `work`, which runs the commands and reads the volumes. A backup to another destination must
 * not rewrite a dump while it is being read, and a command cannot start in a suspended container.
 */
export async function withCommandOutput<T>(
  deps: SuspensionDeps,
  members: readonly BackupMember[],
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const names = members.flatMap(({ volume, order }) => (order?.backup?.before ? volume : []))
  const suspensions = names.flatMap(name => [recordKey('paused', name), recordKey('stopped', name)])
  const outputs = names.map(name => `command/${name}`)
  while (!signal.aborted) {
    const release = !suspensions.some(key => deps.claimed.has(key)) && claim(deps, outputs)
    if (release) return work().finally(release)
    await sleep(deps.clock, POLL_MS, signal)
  }
  throw new StatusError('Cancelled', 'the backup was cancelled')
}

/**
 * Runs the command. The engine cannot kill an exec process, so a command that hangs is left
 * running.
 * @throws StatusError FailedPrecondition if no suitable container is running, or if the command
 * fails
 */
export async function runBefore(
  { clock, volumes }: { readonly clock: Clock; readonly volumes: EngineVolumes },
  volume: string,
  { backup, containerIds }: BackupOrder,
  signal: AbortSignal,
): Promise<CommandOutcome> {
  if (!backup || backup.before === '') return {}
  const abandoned = new AbortController()
  const cancelled = (): StatusError => new StatusError('Cancelled', 'the backup was cancelled')
  const run = async (): Promise<CommandOutcome> => {
    const users = await volumes.running(volume)
    const allowed = users.filter(({ id }) => !backup.confined || containerIds.includes(id))
    const { id } = choose(allowed, volume, backup)
    return runChecked(command => volumes.exec(id, command, abandoned.signal), backup.before)
  }
  try {
    return await withTimeout(
      clock,
      BEFORE_MS,
      'the --before command',
      abortable(run(), signal, cancelled),
    )
  } finally {
    abandoned.abort()
  }
}

async function runChecked(
  exec: (command: string) => Promise<void>,
  command: string,
): Promise<CommandOutcome> {
  for (const wrap of WITH_PIPEFAIL) {
    try {
      await exec(wrap(':'))
    } catch (error) {
      if (hasCode(error, 'FailedPrecondition')) continue
      throw error
    }
    await exec(wrap(command))
    return {}
  }
  await exec(command)
  return { uncheckedCommand: true }
}

/**
 * Selects the container in which to run the command. Containers that can write to the volume are
 * preferred, and ties are broken by name.
 */
function choose(
  users: readonly VolumeUser[],
  volume: string,
  { beforeService }: VolumeBackup,
): VolumeUser {
  const wanted = beforeService.toLowerCase()
  const [chosen] = users
    .filter(({ isOneOff }) => !isOneOff)
    .filter(({ service, name }) => wanted === '' || (service || name).toLowerCase() === wanted)
    .toSorted((a, b) => Number(b.isWriter) - Number(a.isWriter) || (a.name < b.name ? -1 : 1))
  if (chosen) return chosen
  const container = wanted === '' ? 'container' : `container of ${beforeService}`
  throw new StatusError(
    'FailedPrecondition',
    `cannot run the --before command: no ${container} is running with volume ${volume}`,
  )
}

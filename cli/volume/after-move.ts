// A move is complete when the volumes' tasks run again, and their checkpoints have followed them.
import { shellQuote } from '../../runtime/text.ts'
import { shortCheckpointId } from '../../services/data/checkpoint.ts'
import { timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import type { Display } from '../output/progress.ts'
import { waitForOperation, type WatchedOperation } from '../wait/operation.ts'
import { waitLimitMs } from '../wait/poll.ts'
import { startedTasks } from './started-tasks.ts'

/**
 * @param moved.name the volume or node that the user specified
 * @throws Failure if a task keeps failing, or a checkpoint cannot be transferred
 */
export async function waitAfterMove(
  context: CommandContext,
  api: Api,
  display: Display,
  moved: { readonly name: string; readonly ids: readonly string[] },
  left: () => WaitFlags,
): Promise<void> {
  const { name, ids } = moved
  const tasks = startedTasks(context, api, name, ids)
  const timeoutMs = waitLimitMs(context, timeoutOf(left()))
  for (const note of await waitForOperation(context, tasks, { display, timeoutMs }))
    display.print(note)
  const checkpoints = transferredCheckpoints(api, name, ids)
  await waitForOperation(context, checkpoints, { display, timeoutMs: timeoutOf(left()) })
}

/** Returns a function that lists the volumes that have moved off some nodes since this call. */
export async function trackMoves(
  api: Api,
): Promise<(fromNodeIds: readonly string[]) => Promise<readonly string[]>> {
  const list = async () => (await api.control.listVolumes({})).volumes
  const earlier = new Set((await list()).map(({ lastMove }) => lastMove?.id))
  return async fromNodeIds =>
    (await list())
      .filter(({ lastMove: last }) => last?.error === '' && !last.restored && !earlier.has(last.id))
      .filter(({ lastMove: last }) => fromNodeIds.includes(last?.fromNodeId ?? ''))
      .map(({ id }) => id)
}

function transferredCheckpoints(
  api: Api,
  name: string,
  ids: readonly string[],
): WatchedOperation<void> {
  return {
    name,
    continues: `${name}: the data has moved, and its checkpoints are still being transferred`,
    async poll() {
      const { users } = await api.control.listVolumes({})
      const pending = users.flatMap(each =>
        ids.includes(each.volumeId) ? each.checkpointTransfers : [],
      )
      if (pending.some(({ error }) => error === '')) return { note: 'transferring checkpoints' }
      const [failed] = pending
      if (!failed) return { result: undefined }
      const [id, stack] = [shortCheckpointId(failed.checkpointId), shellQuote(failed.stack)]
      throw new Failure(`${name}: the data has moved, but checkpoint ${id} has not followed it`, {
        why: [failed.error, 'the transfer is retried, and needs the old node until it succeeds'],
        next: [
          `skein stack checkpoints ${stack}`,
          `skein stack checkpoint --remove ${id} ${stack}`,
        ],
      })
    },
  }
}

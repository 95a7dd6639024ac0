// Rebalances the cluster until no additional move would improve the task distribution.
import {
  type PlannedMove,
  type RebalanceRequest,
  type StayingTask,
  WaitReason,
} from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure, isTransient, unlessMissing } from '../failure.ts'
import type { NodeNameLookup } from '../model/lookup.ts'
import type { Display } from '../output/progress.ts'
import { DEFAULT_TIMEOUT_MS, poll, type Polling } from '../wait/poll.ts'
import { moveText, planLines } from './plan.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { reporterFor } from '../wait/reporter.ts'
import { namesText } from '../../services/format/counted.ts'

const POLL_MS = 500

/**
 * Runs the rebalance and reports each move as it starts. After Ctrl-C, moves in progress finish and
 * no new ones start.
 * @returns the moves that it has started
 * @throws Failure on timeout, on Ctrl-C, or if a task could not be moved
 */
export async function moveAll(
  context: CommandContext,
  api: Api,
  display: Display,
  request: RebalanceRequest,
  names: NodeNameLookup,
  options: { readonly isDetached: boolean; readonly timeoutMs: number | undefined },
): Promise<readonly PlannedMove[]> {
  const next = ['skein rebalance --dry-run']
  const waits = reporterFor(context, display)
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: options.timeoutMs ?? DEFAULT_TIMEOUT_MS,
    continues: 'moves in progress will finish, but no new moves will start',
    why: () => waits.lines(),
    next,
    tolerates: error => isTransient(error) || hasCode(error, 'Aborted'),
  }
  const begun = new Map<string, PlannedMove>()
  let isFirst = true
  let staying: readonly StayingTask[] = []
  await poll(context, polling, async () => {
    const response = await api.control.rebalance(request)
    for (const move of response.moves) {
      begun.set(move.taskId, move)
      display.print(`${move.name}  ${moveText(move, names)}`)
    }
    if (isFirst && response.begun === 0)
      for (const line of planLines(response, names)) display.print(line)
    isFirst = false
    staying = response.staying
    const moving = [...response.underWay, ...response.moves].map(({ name }) => name).toSorted()
    const [subject] = moving
    const detail = namesText(moving)
    waits.observe(subject ? waitOf(WaitReason.WAIT_REBALANCE, { subject, detail }) : undefined)
    const isDone = response.begun === 0 && response.underWay.length === 0
    return isDone || options.isDetached ? true : undefined
  })
  const moves = [...begun.values()]
  if (!options.isDetached) await reportAbandonedMoves(api, moves, staying, names)
  return moves
}

/**
 * Reports the tasks whose move was abandoned. Tasks that moved successfully either no longer exist
 * or are about to stop.
 */
async function reportAbandonedMoves(
  api: Api,
  moves: readonly PlannedMove[],
  staying: readonly StayingTask[],
  names: NodeNameLookup,
): Promise<void> {
  const why: string[] = []
  for (const move of moves) {
    const response = await unlessMissing(api.control.getTask({ id: move.taskId }))
    // A volume's move can fail before its task is involved.
    const stays = staying.find(({ taskId }) => taskId === move.taskId)
    const givenUp = response?.task?.move?.givenUp ?? stays?.reason ?? ''
    if (givenUp !== '') why.push(`${move.name} stays on ${names.of(move.fromNodeId)}: ${givenUp}`)
  }
  if (why.length === 0) return
  const count = why.length === 1 ? '1 task' : `${why.length} tasks`
  throw new Failure(`${count} could not be moved`, { why, exit: Exit.FAILED })
}

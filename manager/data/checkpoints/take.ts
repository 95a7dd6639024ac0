// Takes a checkpoint of a stack. A new leader repeats the whole operation.
// @see docs/design/checkpoints.md#taking-a-checkpoint
import { make } from '../../../proto/codec.ts'
import { type Checkpoint, type CheckpointData, type Stack, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { copyName } from '../../../services/data/checkpoint.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import { busyReason } from '../volumes/move/request.ts'
import { isTransient, NodeError, type NodeLoopDeps, orderNodes } from '../volumes/node-orders.ts'
import type { LeaderOperation } from '../../controller/operations.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { servicesOf } from '../../revisions/stacks.ts'
import { movedReason } from './location.ts'
import { checkpointOrders, nodeObstacle, onNodeError } from './orders.ts'
import { requireScopeSupport } from './overlap.ts'
import {
  changeCheckpoints,
  findCheckpoint,
  newestRevision,
  type StoredCheckpoint,
  updateCheckpoint,
} from './records.ts'

const { State } = v1.Checkpoint

/** Bounds the size of a stack's record. */
export const DATA_MAX = 256
const RETRY_MS = 2_000
/** An attempt may pause containers, so both the attempts and their total time are limited. */
const PAUSES_MAX = 3
const RETRY_TIMEOUT_MS = 60_000

export type TakenCopies = Pick<Checkpoint, 'data' | 'takenAtMs' | 'pausedMs'>

export interface TakeOptions {
  /** See CheckpointOrder.yields. */
  readonly yields?: boolean
  readonly onPause: () => void
  readonly onProgress?: (copiedBytes: number) => void
}

/**
 * Records a new checkpoint, which supersedes one that is still being taken.
 * @throws StatusError FailedPrecondition if some of the data cannot be copied now
 */
export function beginCheckpoint(
  tx: Tx,
  stack: Stack,
  request: Pick<Checkpoint, 'id' | 'cause' | 'data' | 'author' | 'requestedAtMs'>,
): Checkpoint {
  const obstacle = takeObstacle(tx, request.data)
  if (obstacle !== '')
    throw new StatusError(
      'FailedPrecondition',
      `cannot take a checkpoint of stack ${nameOf(stack)}: ${obstacle}`,
    )
  requireScopeSupport(tx, request.data)
  const checkpoint = make(v1.Checkpoint, {
    ...request,
    revision: newestRevision(tx, stack),
    afterFailure: servicesOf(tx, nameOf(stack)).some(hasFailedRevision),
    data: request.data.map((each, index) => ({ ...each, copy: copyName(request.id, index) })),
  })
  const superseded = (each: Checkpoint): Checkpoint =>
    each.state === State.TAKING ? failed(each, 'a newer checkpoint was requested') : each
  changeCheckpoints(tx, stack.id, all => [...all.map(superseded), checkpoint])
  return checkpoint
}

/** Returns why the data cannot be copied now, or ''. */
export function takeObstacle(tx: ReadTx, data: readonly CheckpointData[]): string {
  if (data.length > DATA_MAX)
    return `it has ${data.length} volumes, and the limit is ${DATA_MAX}; list some under x-skein.checkpoint.exclude`
  const obstacleOf = (each: CheckpointData): string => {
    const [volume] = tx.byName('volume', each.volume)
    return volume?.move || volume?.restoringStack ? busyReason(volume) : nodeObstacle(tx, each)
  }
  return data.map(obstacleOf).find(Boolean) ?? ''
}

export function takeOperation(
  deps: NodeLoopDeps,
  { stack, checkpoint: { id, data } }: StoredCheckpoint,
): LeaderOperation<TakenCopies> {
  const { clock } = deps
  let [pauses, failingSinceMs] = [0, Infinity]
  return {
    key: `${id}/take`,
    subject: { kind: 'stack', id: stack.id },
    run: ({ signal }) => takeCopies(deps, data, signal, { onPause: () => pauses++ }),
    retryInMs(error) {
      failingSinceMs = Math.min(failingSinceMs, clock.monotonic())
      const isInTime = clock.monotonic() < failingSinceMs + RETRY_TIMEOUT_MS
      return isInTime && mayTakeAgain(error, pauses) ? RETRY_MS : undefined
    },
    store(tx, outcome) {
      const current = findCheckpoint(tx, stack.id, id)
      if (current?.checkpoint.state !== State.TAKING) return false
      const { checkpoint } = current
      const error = 'error' in outcome ? outcome.error.message : changeSince(tx, current)
      const next =
        'result' in outcome && error === ''
          ? { ...checkpoint, ...outcome.result, state: State.READY }
          : failed(checkpoint, error)
      updateCheckpoint(tx, stack.id, next)
      return true
    },
  }
}

/** Has the nodes copy the data as of one instant. The result omits data that does not exist yet. */
export async function takeCopies(
  deps: NodeLoopDeps,
  data: readonly CheckpointData[],
  signal: AbortSignal,
  { yields, onPause, onProgress }: TakeOptions,
): Promise<TakenCopies> {
  const { store, clock } = deps
  const orders = store.view(tx => checkpointOrders(tx, v1.CheckpointOrder.Step.TAKE, data, yields))
  const [sizes, progress] = [new Map<string, number>(), new Map<string, number>()]
  let [takenAtMs, pausedMs, barriers] = [0, 0, 0]
  await orderNodes(
    deps,
    orders,
    signal,
    (nodeId, { checkpoint: report, copiedBytes }) => {
      for (const [copy, bytes] of Object.entries(report?.bytes ?? {})) sizes.set(copy, bytes)
      pausedMs = Math.max(pausedMs, report?.pausedMs ?? 0)
      if (copiedBytes === 0) return
      progress.set(nodeId, copiedBytes)
      onProgress?.(progress.values().reduce((sum, bytes) => sum + bytes))
    },
    () => {
      // The nodes pause after the second barrier, and are all paused at the last one.
      if (++barriers === 2) onPause()
      takenAtMs = clock.now()
    },
  ).catch((error: unknown) => {
    throw error instanceof NodeError
      ? store.view(tx => onNodeError(tx, error.nodeId, error))
      : error
  })
  const copied = data.filter(({ copy }) => sizes.has(copy))
  const sized = copied.map(each => ({ ...each, bytes: sizes.get(each.copy) ?? 0 }))
  return { data: sized, takenAtMs, pausedMs }
}

/** @param pauses the number of attempts that have paused containers */
export function mayTakeAgain(error: StatusError, pauses: number): boolean {
  // A pause that has reached its time limit would do so again.
  return isTransient(error) && error.code !== 'DeadlineExceeded' && pauses < PAUSES_MAX
}

/** Describes a change after which the copies may not be those of the recorded revision. */
function changeSince(tx: ReadTx, { stack, checkpoint }: StoredCheckpoint): string {
  if (newestRevision(tx, stack) !== checkpoint.revision) return 'the stack was deployed meanwhile'
  return checkpoint.data.map(each => movedReason(tx, each)).find(Boolean) ?? ''
}

export function failed(checkpoint: Checkpoint, error: string): Checkpoint {
  return { ...checkpoint, state: State.FAILED, data: [], error }
}

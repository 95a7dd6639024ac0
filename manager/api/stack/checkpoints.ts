// Handlers that take, list and remove the checkpoints of a stack.
import {
  type CheckpointRequest,
  type CheckpointStackRequest,
  type CheckpointStackResponse,
  type ListCheckpointsRequest,
  type ListCheckpointsResponse,
  type Stack,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { isBusy, isSetAside } from '../../../services/data/checkpoint.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackData } from '../../data/checkpoints/coverage.ts'
import {
  deleteCheckpoint,
  requireNoRollback,
  resolveCheckpoint,
  withNodeNames,
} from '../../data/checkpoints/records.ts'
import { defaultCheckpoint } from '../../data/checkpoints/retention.ts'
import { beginCheckpoint } from '../../data/checkpoints/take.ts'
import { restoreObstacle } from '../../data/checkpoints/targets.ts'
import { partsOf } from '../../revisions/stacks.ts'
import { recordAsFound } from '../../workloads/stack/history/as-found.ts'
import { requireUsableClone } from '../../workloads/stack/lifecycle/clone-removal.ts'
import { PARTS_MAX } from '../../workloads/stack/model/declared.ts'
import { recordOutcomes } from '../../workloads/stack/outcome/loop.ts'
import { authorOf } from '../author.ts'
import type { ControlDeps } from '../deps.ts'
import { untilTrue } from '../watch/until.ts'
import { checkpointBeforeFailure, hasFailedRelease } from '../../data/checkpoints/advice.ts'

const { Cause, State } = v1.Checkpoint

/** Shorter than the time after which a follower gives up on a forwarded call. */
const WAIT_MS = 5_000

/** @throws StatusError NotFound; FailedPrecondition if the stack has no data that can be copied now */
export async function checkpointStack(
  deps: ControlDeps,
  { name, settings, volumes, forDeploy }: CheckpointStackRequest,
  caller: Caller,
): Promise<CheckpointStackResponse> {
  if (Math.max(volumes.length, settings?.exclude.length ?? 0) > PARTS_MAX)
    throw new StatusError('InvalidArgument', `too many volumes (the limit is ${PARTS_MAX})`)
  const [id, author, nowMs] = [newId(deps.random), authorOf(caller), deps.clock.now()]
  return deps.store.update(tx => {
    const stack = requireStack(tx, name)
    requireNoRollback(tx, name)
    requireUsableClone(tx, name)
    const mayCopy = (volume: string): boolean =>
      tx.byName('volume', volume).some(each => deps.permits?.('deploy', storedOwner(each)) ?? true)
    const exclude = (forDeploy ? settings : stack.checkpointSettings)?.exclude ?? []
    const { covered, uncovered } = stackData(tx, name, {
      volumes: volumes.filter(mayCopy),
      exclude,
    })
    if (covered.length === 0) {
      const left =
        uncovered.length > 0 ? `, only ${uncovered.map(each => each.name).join(', ')}` : ''
      throw failedPrecondition(`stack ${name} has no local data that a checkpoint covers${left}`)
    }
    recordOutcomes(tx, name, nowMs)
    recordAsFound(tx, stack, { nowMs, author })
    const cause = forDeploy ? Cause.DEPLOY : Cause.REQUEST
    const request = { id, cause, data: covered, author, requestedAtMs: nowMs }
    const checkpoint = beginCheckpoint(tx, stack, request)
    return { checkpoint: { ...checkpoint, data: withNodeNames(tx, checkpoint.data) }, uncovered }
  })
}

export async function listCheckpoints(
  deps: ControlDeps,
  { name, waitForId }: ListCheckpointsRequest,
): Promise<ListCheckpointsResponse> {
  const isAwaited = (tx: ReadTx): boolean =>
    requireStack(tx, name).checkpoints.some(each => each.id === waitForId && isBusy(each))
  if (waitForId !== '') await untilTrue(deps, WAIT_MS, () => !deps.store.view(isAwaited))
  return deps.store.view(tx => {
    const stack = requireStack(tx, name)
    const obstacles = stack.checkpoints
      .filter(each => each.state === State.READY && !each.restore)
      .map(each => [each.id, restoreObstacle(tx, stack, each)] as const)
    const undoIds = partsOf(tx, 'service', name).flatMap(service => {
      const checkpoint = checkpointBeforeFailure(tx, service)
      const isFailed = checkpoint && hasFailedRelease(tx, stack, service, deps.clock.now())
      return isFailed ? [[service.id, checkpoint.id] as const] : []
    })
    return {
      undoIds: Object.fromEntries(undoIds),
      checkpoints: redact('stack', stack).checkpoints.map(each => ({
        ...each,
        data: withNodeNames(tx, each.data),
      })),
      defaultId: defaultCheckpoint(tx, stack)?.id ?? '',
      obstacles: Object.fromEntries(obstacles.filter(([, obstacle]) => obstacle !== '')),
    }
  })
}

/** Set-aside data is in ordinary volumes, which the client removes first. */
export async function removeCheckpoint(
  { store }: ControlDeps,
  { name, id }: CheckpointRequest,
): Promise<object> {
  await store.update(tx => {
    const stack = requireStack(tx, name)
    const checkpoint = resolveCheckpoint(stack, id)
    if (checkpoint.restore) requireNoRollback(tx, name)
    const left = checkpoint.data.filter(({ copy }) => tx.byName('volume', copy).length > 0)
    const volumes = [...new Set(left.map(({ copy }) => copy))].join(' ')
    if (isSetAside(checkpoint) && left.length > 0)
      throw failedPrecondition(
        `checkpoint ${id} is data that a rollback set aside; to delete it, run: skein volume rm ${volumes}`,
      )
    deleteCheckpoint(tx, stack.id, checkpoint.id)
  })
  return {}
}

/** @throws StatusError NotFound; FailedPrecondition if the stack exists only as labels */
export function requireStack(tx: ReadTx, name: string): Stack {
  const [stack] = tx.byName('stack', name)
  if (stack && !stack.removing) return stack
  if (stack || partsOf(tx, 'service', name).length === 0)
    throw new StatusError('NotFound', `stack ${name} not found`)
  throw failedPrecondition(
    `stack ${name} has no revisions, because another client deployed it; deploy it once with: skein deploy`,
  )
}

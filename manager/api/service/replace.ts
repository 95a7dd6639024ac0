import {
  type ReplaceSlotRequest,
  type ReplaceSlotResponse,
  type Service,
  TaskState,
  type Volume,
} from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { FILE_LABEL } from '../../../services/project/project-path.ts'
import { byAge, isActive, isDesired, taskName } from '../../../services/task/task.ts'
import { abandonData, newHomeObstacle, pathBackups } from '../../data/lost/abandon.ts'
import { type LostSlotData, lostDataOf, sharedPart } from '../../data/lost/slot-data.ts'
import { lastBackupMs, restoreCommand } from '../../data/volumes/restore/lost-home.ts'
import { stopTask } from '../../gate/stop.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { followerOf } from '../../scheduler/data-groups/followers.ts'
import type { ControlDeps } from '../deps.ts'
import { checkedPlanToken } from '../../../services/stack/plan-token.ts'

/**
 * Gives up the data that a slot has on a lost node, so that the slot starts empty on another node.
 * @throws StatusError FailedPrecondition if the node is not lost, the data is shared, or no other
 * node can run the slot
 */
export function replaceSlot(
  deps: ControlDeps,
  request: ReplaceSlotRequest,
): Promise<ReplaceSlotResponse> {
  const dataId = newId(deps.random)
  return deps.store.update(tx => {
    const service = tx.resolve('service', request.id)
    const lost = lostSlot(tx, service, request.slot)
    const { task, volumes, paths } = lost
    const hasPaths = paths.length > 0 || volumes.some(boundDirectory)
    if (hasPaths && deps.permits?.('host', service.owner) === false)
      throw new StatusError(
        'PermissionDenied',
        `permission denied: replacing the host paths of ${taskName(task)} requires the "host" permission`,
      )
    requireReplaceable(tx, lost)
    const [nodeId, nowMs] = [newHome(deps, tx, lost), deps.clock.now()]
    const plan = {
      name: taskName(task),
      slot: task.slot,
      fromNode: lostNodeName(deps, tx, lost.nodeId),
      toNode: volumes.length + paths.length > 0 ? nodeNameOf(tx, nodeId) : '',
      data: [
        ...volumes.map(volume => `volume ${nameOf(volume)}`),
        ...paths.map(({ path }) => `path ${path}`),
        ...lost.anonymous.map(target => `anonymous volume at ${target}`),
      ],
      warnings: [...volumes, ...pathBackups(tx, lost)].flatMap(each => backupNote(tx, each, lost)),
    }
    const facts = [service.id, plan.slot, lost.nodeId, plan.data]
    const response = { ...plan, planToken: checkedPlanToken(request, plan.name, facts) }
    if (request.dryRun) return response
    if (tx.get('node', lost.nodeId)) tx.require('node', lost.nodeId)
    abandonData(tx, lost, { nodeId, dataId, nowMs })
    // The old task must not continue if its node returns before the successor has started.
    for (const old of tx.tasksOfSlot(service.id, task.slot))
      if (isDesired(old) && old.nodeId === lost.nodeId)
        tx.update('task', stopTask(old, { cause: 'lost' }, { nowMs, isLost: true }))
    return response
  })
}

/** A removed node has no record, but its name is known for as long as its events are kept. */
function lostNodeName({ store }: ControlDeps, tx: ReadTx, id: string): string {
  if (tx.get('node', id)) return nodeNameOf(tx, id)
  return (
    store.events.findLast(({ kind, objectId }) => kind === 'node' && objectId === id)?.name ?? id
  )
}

function lostSlot(tx: ReadTx, service: Service, slot: number): LostSlotData {
  const name = slot === 0 ? nameOf(service) : `${nameOf(service)}.${slot}`
  if (service.spec?.mode !== 'replicated' || service.oneOff)
    throw failedPrecondition(`${nameOf(service)} is not a replicated service`)
  const tasks = tx
    .tasksOfService(service.id)
    .filter(task => task.desiredState < TaskState.REMOVE && [0, task.slot].includes(slot))
  if (tasks.length === 0) throw failedPrecondition(`${name} has no task`)
  const found = [...Map.groupBy(tasks.toSorted(byAge), task => task.slot).values()].flatMap(all => {
    const isPlaced = all.some(task => isActive(task) && !isLostNode(tx.get('node', task.nodeId)))
    const newest = all.findLast(isDesired) ?? all.at(-1)
    return (!isPlaced && newest && lostDataOf(tx, newest)) || []
  })
  const [lost, other] = found
  if (!lost)
    throw failedPrecondition(
      `${name} is not waiting for data on a node that is down or was removed; for details, run: skein why ${name}`,
    )
  if (!other) return lost
  const names = found.map(({ task }) => taskName(task)).toSorted()
  throw failedPrecondition(
    `several replicas have lost their node; specify one of ${names.join(', ')}`,
  )
}

function requireReplaceable(tx: ReadTx, lost: LostSlotData): void {
  const reject = (problem: string): never => {
    throw failedPrecondition(`${taskName(lost.task)} cannot be replaced: ${problem}`)
  }
  const shared = sharedPart(tx, lost)
  if (shared)
    reject(`other services, replicas or containers use ${shared}; restore it, or remove them first`)
  for (const volume of lost.volumes) {
    const name = nameOf(volume)
    if (volume.move) reject(`volume ${name} is being moved or restored; wait for that to finish`)
    if (volume.spec?.annotations?.labels[FILE_LABEL])
      reject(`volume ${name} is a single file; restore it, or remove its mount first`)
  }
}

function newHome(deps: ControlDeps, tx: ReadTx, lost: LostSlotData): string {
  const follower = followerOf(tx, lost.task, true)
  const { spec } = follower.task
  const lostSources = claimsOf(follower.task)
    .filter(claim => lost.paths.some(({ path }) => path === claim.path))
    .map(({ declaredSource }) => declaredSource)
  const mounts = spec?.container?.mounts.filter(({ source }) => !lostSources.includes(source)) ?? []
  const freed = spec?.container ? { ...spec, container: { ...spec.container, mounts } } : spec
  const planner = new DestinationPlanner(tx, deps.clock.now(), deps.addresses?.())
  const { nodeId, problem } = planner.choose({
    volumes: lost.volumes,
    fromNodeId: lost.nodeId,
    followers: [{ ...follower, task: { ...follower.task, spec: freed } }],
    obstacleOn: node => newHomeObstacle(tx, lost, node),
  })
  if (problem === '') return nodeId
  throw failedPrecondition(
    `no other node can run ${taskName(lost.task)} (${problem}); add a node or change the service, then try again`,
  )
}

function backupNote(tx: ReadTx, volume: Volume, { nodeId }: LostSlotData): readonly string[] {
  if (lastBackupMs(volume) === 0) return []
  const command = volume.directory?.backupOnly
    ? `skein volume restore ${nameOf(volume)} --as NAME`
    : restoreCommand(volume, tx.get('node', nodeId))
  return [
    `volume ${nameOf(volume)} has backups, which are kept; to use them instead, run: ${command}`,
  ]
}

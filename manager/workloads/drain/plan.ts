// Predicts the result of a drain with a dry run of the volume mover, orchestrator and scheduler.
import {
  type DrainStep,
  type DrainVolume,
  type Node,
  NodeAvailability,
  type PlanDrainRequest,
  type PlanDrainResponse,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { occupyingTasks, stepWithoutReplacement } from '../../../services/node/drain.ts'
import { displayName, nameOf } from '../../../services/kinds/object-names.ts'
import { tiedMemberWarnings } from '../../../services/group/tied-members.ts'
import { withAvailability, withDispensable } from '../../data/slot-data.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import type { DrainDryRun } from './dry-run.ts'
import { displace, type Displacement, placeReplacements } from './replacements.ts'
import { displacedStep, followerStep } from './steps.ts'
import {
  planPreferredMoves,
  planVolumeMoves,
  reasonToStay,
  type VolumeGroupPlan,
  volumesOn,
} from './volumes.ts'
import { groupObstacle } from '../../gate/group.ts'
import { statusIn } from '../../state/task-status.ts'
import { waitText } from '../../../services/wait/wait.ts'

export interface DrainPlan {
  /** The part of the plan that the user may view. */
  readonly response: PlanDrainResponse
  /** The moves that precede the drain. Empty without `moveData`. */
  readonly groups: readonly VolumeGroupPlan[]
  readonly drainedNode: Node
}

/** Plans a drain. Tasks of all stacks compete for capacity, even if the user may not view them. */
export function planNodeDrain(
  input: Omit<DrainDryRun, 'view' | 'followers'>,
  { moveData, discardData }: Omit<PlanDrainRequest, 'id'>,
): DrainPlan {
  const planner = new DestinationPlanner(input.tx, input.nowMs, input.addresses)
  const run: DrainDryRun = { ...input, view: planner.view, followers: new Map() }
  const groups = moveData ? planVolumeMoves(run, planner) : []
  const drainedNode = drained(run.node, discardData ? discardedSlots(run, discardData.slots) : [])
  const automatic = planPreferredMoves({ ...run, node: drainedNode }, planner, groups)
  run.view.apply({ kind: 'node', before: run.node, after: drainedNode })
  const groupOf = new Map(
    [...groups, ...automatic].flatMap(group => group.volumes.map(({ id }) => [id, group])),
  )
  const volumes = volumesOn(run).map((volume): DrainVolume => {
    const { toNodeId = '', obstacle = '' } = groupOf.get(volume.id) ?? {}
    const directory = toNodeId && directoryOn(volume, run.node.id)
    const staysBecause = groupOf.has(volume.id) ? '' : reasonToStay(run, volume)
    return {
      volumeId: volume.id,
      name: displayName(volume),
      toNodeId,
      obstacle,
      ...(directory && { directory }),
      ...(staysBecause && { staysBecause }),
    }
  })
  const moving = volumesOn(run).filter(({ id }) => groupOf.get(id)?.toNodeId)
  const services = run.tx.list('service').filter(each => run.access.allows('view', 'service', each))
  const response = {
    steps: withGroupWaits(run, stepsOf(run).toSorted(byName)),
    volumes: volumes.toSorted(byName),
    warnings: tiedMemberWarnings(services, run.tx.list('volume'), { moving: moving.map(nameOf) }),
  }
  return { response, groups, drainedNode }
}

/** Returns the node with availability DRAIN and no pending drain. */
export function drained(node: Node, discarded: readonly string[] = []): Node {
  const after = { ...withAvailability(node, NodeAvailability.DRAIN), drain: null }
  return after.dispensable || discarded.length > 0
    ? withDispensable(after, { slots: discarded })
    : after
}

/** Adds to the slots that earlier requests have discarded, which may not have left yet. */
function discardedSlots(
  { tx, node }: DrainDryRun,
  references: readonly string[],
): readonly string[] {
  const slots = references.map(reference => {
    const [, name = reference, suffix = ''] = /^(.+)(\.[1-9]\d{0,8})$/.exec(reference) ?? []
    return tx.resolve('service', name).id + suffix
  })
  return [...new Set([...(node.dispensable?.slots ?? []), ...slots])]
}

function stepsOf(run: DrainDryRun): readonly DrainStep[] {
  const { tx, node, followers, access } = run
  const tasks = occupyingTasks(tx.tasksOnNode(node.id))
  const remaining = tasks.filter(({ id }) => !followers.has(id))
  const displaced = displace(run, remaining).map(each =>
    isLostNode(node) ? each : withAnonymousData(each),
  )
  const evicted = new Map<string, readonly Task[]>()
  const nodeIds = placeReplacements(run, displaced, evicted)
  const byTask = new Map(displaced.map(each => [each.task.id, each]))
  return tasks
    .filter(task => access.allows('view', 'task', task))
    .flatMap(task => {
      const [follower, displacement] = [followers.get(task.id), byTask.get(task.id)]
      if (follower) return followerStep(run, task, follower.nodeId)
      if (!displacement) return stepWithoutReplacement(task, undefined) ?? []
      const id = displacement.replacement?.id ?? ''
      return displacedStep(run, displacement, nodeIds.get(id), evicted.get(id)?.length ?? 0)
    })
}

/** Anonymous volumes on a reachable node are either empty or moved, so they restrict nothing. */
function withAnonymousData(displacement: Displacement): Displacement {
  const { replacement } = displacement
  if (!replacement?.storage || replacement.nodeId !== '') return displacement
  const storage = { ...replacement.storage, inheritedVolumes: {} }
  return { ...displacement, replacement: { ...replacement, storage } }
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return naturalCompare(a.name, b.name)
}

/**
 * Adds to a drain's plan the members that their group cannot spare.
 * @param steps in the order of their slots. A member that stays down holds up the later ones.
 */
function withGroupWaits(
  { tx, nowMs }: DrainDryRun,
  steps: readonly DrainStep[],
): readonly DrainStep[] {
  const down = new Set<string>()
  const destinations = new Map(steps.map(step => [step.taskId, step.toNodeId]))
  const latest = (task: Task): Task =>
    down.has(task.id)
      ? { ...task, status: statusIn(task, TaskState.SHUTDOWN, '', nowMs) }
      : { ...task, nodeId: destinations.get(task.id) || task.nodeId }
  return steps.map(step => {
    const task = tx.get('task', step.taskId)
    if (task && step.action === 'stop-then-move') {
      const wait = groupObstacle(tx, [task])
      return wait ? { ...step, text: `${step.text}, after ${waitText(wait)}` } : step
    }
    if (!task || step.action !== 'stop') return step
    const wait = groupObstacle(tx, [task], { latest, staysDown: true })
    if (wait)
      return {
        ...step,
        action: 'stay',
        blocked: true,
        text: `keeps running here, ${waitText(wait)}`,
      }
    down.add(task.id)
    return step
  })
}

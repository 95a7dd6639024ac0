// Chooses the node on which a pending task makes room, and the tasks that it evicts there.
// @see docs/design/scheduler.md#priorities
import { NodeState, type Resources, type Task } from '../../../proto/index.ts'
import { joinedService } from '../../../services/service/joined.ts'
import { byAge, isDesired } from '../../../services/task/task.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import {
  addResources,
  fits,
  NO_RESOURCES,
  subtractResources,
} from '../../../services/resource/resource.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { filtersFor } from '../filters.ts'
import { passesAll } from '../filters/filter.ts'
import { preferredNodes } from '../filters/volumes.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import { type PlacedTask, SchedulerNodeInfo } from '../node-info.ts'
import { needsCapacity, slotKey } from './place.ts'
import { canComeBack, fewest, isEntangled } from './victims.ts'
import { isStandbyFor } from '../../../services/task/standby.ts'
import { type Tenant, tenantsOf } from './tenants.ts'
import { wasStoppedFirst } from '../../../services/task/stop-cause.ts'
import { boundNodes } from '../filters/bound-nodes.ts'
import { nodeFilters, nodeInputs } from '../filters/node-filters.ts'

/** The filters whose verdict an eviction can change. */
export const CAPACITY_FILTERS: ReadonlySet<string> = new Set(['resources', 'host-port'])

export interface EvictionContext {
  readonly view: ClusterView
  readonly tx: ReadTx
  readonly addresses?: Addresses | undefined
}

export interface EvictionPlan {
  readonly nodeId: string
  /** Empty if the tasks that are already stopping, and places of lower priority, free enough. */
  readonly victims: readonly Task[]
}

/** Returns how to make room for a task that fits on no node, or undefined if nothing would help. */
export function planEviction(task: Task, context: EvictionContext): EvictionPlan | undefined {
  return context.view.slots.vacate([task], () => bestPlan(task, context))
}

function bestPlan(task: Task, context: EvictionContext): EvictionPlan | undefined {
  const { view, addresses } = context
  // A move is optional, so it is no reason to stop other work.
  const isMove = task.nodeId !== '' && task.slot > 0
  if (isMove || task.serviceId === '' || !needsCapacity(task)) return undefined
  const filters = filtersFor(task, view, addresses)
  const capacity = filters.filter(({ name }) => CAPACITY_FILTERS.has(name))
  const others = filters.filter(({ name }) => !CAPACITY_FILTERS.has(name))
  const isPinned = pinnedCheck(view)
  const planOn = (info: SchedulerNodeInfo): EvictionPlan | undefined => {
    const { node } = info
    // The task's image may not fit on a node that is nearly full.
    if (node.description?.diskPressure || !['', node.id].includes(task.nodeId)) return undefined
    if (!passesAll(others, info) || !passesAll(capacity, new SchedulerNodeInfo(node)))
      return undefined
    const victims = victimsOn(info, task, context, isPinned)
    return victims && { nodeId: node.id, victims }
  }
  const claimed = view.nodes.get(task.claim?.nodeId ?? '')
  const current = claimed && planOn(claimed)
  if (current?.victims.length === 0) return current
  const preferred = preferredNodes(task, view)
  const costsOf = ({ nodeId, victims }: EvictionPlan): readonly number[] => [
    preferred.includes(nodeId) ? 0 : 1,
    victims.filter(isPinned).length,
    new Set(victims.map(slotKey)).size,
    Math.max(...victims.map(victim => view.priorityOf(victim))),
    view.nodes.get(nodeId)?.activeOf(task.serviceId) ?? 0,
  ]
  return [...view.nodes.values()]
    .flatMap(info => planOn(info) ?? [])
    .map(plan => ({ plan, costs: costsOf(plan) }))
    .sort((a, b) => compare(a.costs, b.costs))[0]?.plan
}

/**
 * Whether the task has a place on a node that has not reconnected yet, as after a leader change. It
 * then waits for that node instead of evicting tasks from another one.
 */
export function awaitsOwnNode(task: Task, view: ClusterView): boolean {
  const state = view.nodes.get(view.places.of(task)?.nodeId ?? '')?.node.status?.state
  return state === NodeState.UNKNOWN || state === NodeState.DISCONNECTED
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((cost, index) => cost !== b[index])
  return at < 0 ? 0 : (a[at] ?? 0) - (b[at] ?? 0)
}

function victimsOn(
  info: SchedulerNodeInfo,
  task: Task,
  context: EvictionContext,
  isPinned: (task: Task) => boolean,
): readonly Task[] | undefined {
  const { view } = context
  const [priority, ports] = [view.priorityOf(task), boundPorts(task)]
  const usesPort = (other: Task): boolean => boundPorts(other).some(port => ports.includes(port))
  // The claims that the task cannot take are served from the same capacity.
  const rivals = view.places
    .on(info.node.id)
    .filter(({ kind, key, rank }) => kind === 'claim' && rank >= priority && key !== slotKey(task))
  if (rivals.some(rival => usesPort(rival.task))) return undefined
  const need = rivals.reduce(
    (sum, rival) => addResources(sum, rival.resources),
    demandOf(task.spec),
  )
  let free = info.node.description?.resources ?? NO_RESOURCES
  const candidates: Tenant[] = []
  for (const tenant of tenantsOf(info)) {
    const fates = tenant.members.map(member => fateOf(member, task, context))
    if (fates.every(fate => fate === 'leaves')) continue
    free = subtractResources(free, tenant.held)
    if (!fates.includes('stays')) candidates.push(tenant)
    else if (tasksOf(tenant).some(usesPort)) return undefined
  }
  candidates.sort(
    (a, b) => view.priorityOf(a.task) - view.priorityOf(b.task) || byAge(b.task, a.task),
  )
  const freeing = (chosen: readonly Tenant[], from: Resources): Resources =>
    chosen.reduce((sum, { held }) => addResources(sum, held), from)
  const required = candidates.filter(each => tasksOf(each).some(usesPort))
  const base = freeing(required, free)
  const isEnough = (some: readonly Tenant[]): boolean => fits(need, freeing(some, base))
  const optional = candidates.filter(each => !required.includes(each))
  const movable = optional.filter(each => !isPinned(each.task))
  const chosen = fewest(
    isEnough(movable) ? movable : [...new Set([...movable, ...optional])],
    isEnough,
    ({ held }) =>
      (need.nanoCpus > base.nanoCpus ? held.nanoCpus / (need.nanoCpus || 1) : 0) +
      (need.memoryBytes > base.memoryBytes ? held.memoryBytes / (need.memoryBytes || 1) : 0),
  )
  return chosen && [...required, ...chosen].flatMap(tasksOf)
}

const tasksOf = ({ members }: Tenant): readonly Task[] => members.map(({ task }) => task)

/** Whether an occupant frees its capacity for the task anyway, may be evicted for it, or stays. */
function fateOf(
  { task: other, placement }: PlacedTask,
  task: Task,
  { view, tx }: EvictionContext,
): 'leaves' | 'evictable' | 'stays' {
  const priority = view.priorityOf(task)
  const place = view.places.behind(other)
  if (place) {
    // victimsOn() counts rival claims in full, including the part that is still in use.
    const yields = place.kind === 'claim' || place.key === slotKey(task) || place.rank < priority
    return yields ? 'leaves' : 'stays'
  }
  const isLower =
    view.priorityOf(other) < priority && canComeBack(other, tx.get('service', other.serviceId))
  if (!isDesired(other)) {
    const keepsPlace = wasStoppedFirst(other) && !other.eviction
    return !keepsPlace || isLower || slotKey(other) === slotKey(task) ? 'leaves' : 'stays'
  }
  if (!isLower || placement || joinedService(task.spec?.container) === other.serviceName)
    return 'stays'
  const neighbours = tx.tasksOnNode(other.nodeId)
  const siblings = other.slot === 0 ? neighbours : tx.tasksOfSlot(other.serviceId, other.slot)
  // A standby is evicted together with the tasks whose room it shares.
  const sharesRoom = (each: Task): boolean =>
    each.nodeId === other.nodeId && isStandbyFor(other, each)
  const own = siblings.filter(each => each.serviceId === other.serviceId && !sharesRoom(each))
  return isEntangled(other, own, neighbours) ? 'stays' : 'evictable'
}

/**
 * Returns a function that reports whether a task can run only on its current node, because it is
 * global, or because of its data or constraints. The function is valid until a node changes.
 */
function pinnedCheck(view: ClusterView): (task: Task) => boolean {
  /** The nodes that satisfy each set of requirements. */
  const eligible = new Map<string, readonly string[]>()
  const eligibleFor = (task: Task): readonly string[] => {
    const filters = nodeFilters(task)
    return [...view.nodes.values()]
      .filter(info => filters.every(filter => filter.passes(info)))
      .map(({ node }) => node.id)
  }
  return task => {
    const isOwn = (nodeId: string): boolean => nodeId === task.nodeId
    const bound = boundNodes(task, view)
    if (bound.length > 0 && bound.every(isOwn)) return true
    if (!task.spec?.placement?.constraints.length) return false
    const nodeIds = eligible.getOrInsertComputed(nodeInputs(task), () => eligibleFor(task))
    return nodeIds.every(isOwn)
  }
}

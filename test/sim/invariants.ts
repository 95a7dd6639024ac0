// Invariants that must hold at all times in every simulated cluster, regardless of faults.
import { joinsService } from '../../manager/scheduler/filters/joined-service.ts'
import type { StoreChange } from '../../manager/state/store/types.ts'
import {
  type Network,
  type Node,
  NodeAvailability,
  NodeState,
  PublishMode,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import { effectiveService } from '../../services/release/rollout.ts'
import {
  holdsResources,
  isActive,
  isDesired,
  isTerminal,
  observedState,
  taskName,
} from '../../services/task/task.ts'
import { Addresses } from './addresses.ts'
import { brokenPromise, type TaskChange } from './promises/availability.ts'
import { capacityFault } from './capacity.ts'
import { same } from './history.ts'
import type { Host } from './host.ts'
import { brokenJob } from './job-invariants.ts'
import { bySlot, slotOf } from './slots.ts'
import { Volumes } from './volumes.ts'

/**
 * The maximum age of the node state on which a decision may be based. The state can be stale
 * because the store checks for conflicts only on the objects that are written.
 */
export const STALE_MS = 12_000

/**
 * Maximum delay between making a decision and committing it. A node that was down when the decision
 * was made may have recovered by the time it commits.
 */
export const DECIDED_MS = 2_000

/** Time that a new leader needs to read the current state. */
const TAKE_OVER_MS = 1_000

interface NodeMoment {
  readonly atMs: number
  /** The time at which this node state was superseded, or Infinity if it is the current state. */
  untilMs: number
  readonly node: Node
}

/** The replica count that a service had before it was changed. */
interface FormerScale {
  readonly untilMs: number
  readonly replicas: number
}

export interface InvariantDeps {
  nowMs(): number
  fail(what: string): void
}

export class Invariants {
  readonly #deps: InvariantDeps
  readonly tasks = new Map<string, Task>()
  readonly services = new Map<string, Service>()
  readonly networks = new Map<string, Network>()
  readonly nodes = new Map<string, Node>()
  readonly #past = new Map<string, NodeMoment[]>()
  readonly #formerScales = new Map<string, FormerScale[]>()
  readonly #addresses: Addresses
  readonly volumes: Volumes
  #ledMs = 0
  readonly #leaders = new Map<number, number>()
  readonly #touchedNodes = new Set<string>()
  readonly #touchedServices = new Set<string>()
  /** The tasks that have been allowed to start. */
  readonly #released = new Set<string>()
  #taskChanges: TaskChange[] = []
  #portsTouched = false
  #networksTouched = false
  readonly stats = { tasks: 0, running: 0, ended: 0, completed: 0, devices: 0 }

  constructor(deps: InvariantDeps) {
    this.#deps = deps
    this.#addresses = new Addresses(this.networks, what => deps.fail(what))
    this.volumes = new Volumes(what => deps.fail(what))
  }

  /** Called when a Raft member reports that it is the leader. */
  led(term: number, raftId: number): void {
    const other = this.#leaders.get(term)
    if (other !== undefined && other !== raftId)
      this.#deps.fail(`term ${term} has two leaders: ${other} and ${raftId}`)
    if (other === undefined) {
      this.#ledMs = this.#deps.nowMs()
      this.#addresses.forget()
    }
    this.#leaders.set(term, raftId)
  }

  get terms(): number {
    return this.#leaders.size
  }

  /**
   * Records one committed change. Checks that cover the whole store version are done in
   * committed().
   */
  changed(change: StoreChange): void {
    if (change.kind === 'task') {
      this.#taskChanges.push(change)
      this.#task(change.before, change.after)
    } else if (change.kind === 'node') this.#node(change.before, change.after)
    else if (change.kind === 'service') {
      put(this.services, change.before, change.after)
      this.#scaled(change.before, change.after)
      this.#portsTouched ||= !same(change.before?.endpoint, change.after?.endpoint)
      this.#addresses.service(change.before, change.after)
      if (this.#deps.nowMs() < this.#ledMs + TAKE_OVER_MS) this.#addresses.forget()
    } else if (change.kind === 'network') {
      put(this.networks, change.before, change.after)
      this.#networksTouched = true
    } else if (change.kind === 'volume') this.volumes.changed(change.before, change.after)
    else if (change.kind === 'path') this.volumes.hostPath = change.after
  }

  works(nodeId: string): boolean {
    const sinceMs = this.#deps.nowMs() - DECIDED_MS
    return (this.#past.get(nodeId) ?? []).every(
      ({ untilMs, node }) => untilMs < sinceMs || node.status?.state === NodeState.NODE_READY,
    )
  }

  /** Whether a decision that is committed now can have seen the node in this state. */
  wasRecently(nodeId: string, state: NodeState): boolean {
    const sinceMs = this.#deps.nowMs() - DECIDED_MS
    return (this.#past.get(nodeId) ?? []).some(
      ({ untilMs, node }) => untilMs >= sinceMs && node.status?.state === state,
    )
  }

  leastReplicas(serviceId: string): number {
    const sinceMs = this.#deps.nowMs() - DECIDED_MS
    const former = this.#formerScales.get(serviceId) ?? []
    return Math.min(
      replicasOf(this.services.get(serviceId)),
      ...former.flatMap(({ untilMs, replicas }) => (untilMs < sinceMs ? [] : [replicas])),
    )
  }

  committed(): void {
    this.#judge(brokenPromise(this.#taskChanges, this))
    this.#taskChanges = []
    for (const id of this.#touchedNodes) this.#capacity(id)
    this.#touchedNodes.clear()
    for (const id of this.#touchedServices) this.#job(id)
    this.#touchedServices.clear()
    if (this.#portsTouched) this.#ports()
    this.#portsTouched = false
    if (this.#networksTouched) this.#addresses.networks()
    this.#networksTouched = false
  }

  /** Checks that a task's container runs only on the task's node and is started at most once. */
  engine(host: Host, hosts: readonly Host[], taskId: string): void {
    const container = host.engine.containers.get(taskId)
    if (container?.phase !== 'running') return
    this.volumes.runs(host, hosts, taskId)
    if (container.starts > 1)
      this.#deps.fail(`container ${container.name} was started ${container.starts} times`)
    const other = hosts.find(
      h => h !== host && h.engine.containers.get(taskId)?.phase === 'running',
    )
    if (other) this.#deps.fail(`container ${container.name} runs on ${host.id} and on ${other.id}`)
    const task = this.tasks.get(taskId)
    if (task && task.nodeId !== host.id)
      this.#deps.fail(
        `container ${container.name} runs on ${host.id}, its task is on ${task.nodeId}`,
      )
  }

  #scaled(before: Service | undefined, after: Service | undefined): void {
    if (!before || replicasOf(before) === replicasOf(after)) return
    const former = this.#formerScales.get(before.id) ?? []
    former.push({ untilMs: this.#deps.nowMs(), replicas: replicasOf(before) })
    this.#formerScales.set(before.id, former)
  }

  #task(before: Task | undefined, after: Task | undefined): void {
    put(this.tasks, before, after)
    if (after && isDesired(after) && after.desiredState > TaskState.READY)
      this.#released.add(after.id)
    if (!before) this.stats.tasks += 1
    if (!before && after) this.volumes.created(after, this.tasks.values())
    if (before && after) this.#moves(before, after)
    for (const task of [before, after]) if (task?.nodeId) this.#touchedNodes.add(task.nodeId)
    const serviceId = (after ?? before)?.serviceId ?? ''
    if (serviceId !== '') this.#touchedServices.add(serviceId)
    this.#addresses.task(before, after)
    const [was, is] = [before && observedState(before), after && observedState(after)]
    if (after && is !== was && is === TaskState.RUNNING) this.stats.running += 1
    if (is !== undefined && is !== was && isTerminal(is)) this.stats.ended += 1
    const isJob = after?.desiredState === TaskState.COMPLETE
    if (isJob && is === TaskState.COMPLETE && is !== was) this.stats.completed += 1
    if (after && is === TaskState.ASSIGNED && was !== is) this.#placed(after)
  }

  #moves(before: Task, after: Task): void {
    const name = `task ${taskName(after)} (${after.id})`
    const [was, is] = [observedState(before), observedState(after)]
    if (is < was) this.#deps.fail(`${name}: its observed state fell from ${was} to ${is}`)
    if (isTerminal(was) && is !== was)
      this.#deps.fail(`${name}: it had ended as ${was} and is now ${is}`)
    if (after.desiredState < before.desiredState)
      this.#deps.fail(
        `${name}: its desired state fell from ${before.desiredState} to ${after.desiredState}`,
      )
    // A task adopts new constraints that its node satisfies. A pending one may reserve less.
    const open = { placement: null, ...(was < TaskState.ASSIGNED && { resources: null }) }
    const [had, has] = [before, after].map(({ spec }) => ({ ...spec, ...open }))
    if (!same(had, has)) this.#deps.fail(`${name}: its spec changed`)
    if (before.nodeId !== '' && before.nodeId !== after.nodeId)
      this.#deps.fail(`${name}: it moved from ${before.nodeId} to ${after.nodeId}`)
    if (was >= TaskState.ASSIGNED && !same(before.networks, after.networks))
      this.#deps.fail(`${name}: its addresses changed`)
  }

  #node(before: Node | undefined, after: Node | undefined): void {
    put(this.nodes, before, after)
    if (!after) return
    const nowMs = this.#deps.nowMs()
    const past = this.#past.get(after.id) ?? []
    const last = past.at(-1)
    if (last) last.untilMs = nowMs
    past.push({ atMs: nowMs, untilMs: Infinity, node: after })
    this.#past.set(
      after.id,
      past.filter(moment => moment.untilMs >= nowMs - STALE_MS),
    )
  }

  /** Checks that the assigned node was eligible for the task at some point in the recent past. */
  #placed(task: Task): void {
    const constraints = (task.spec?.placement?.constraints ?? []).map(parseConstraint)
    const oldestMs = this.#deps.nowMs() - STALE_MS
    const past = (this.#past.get(task.nodeId) ?? []).filter(m => m.untilMs >= oldestMs)
    const name = `task ${taskName(task)} (${task.id})`
    if (task.assignedGeneric !== null) this.stats.devices += 1
    if (!past.some(({ node }) => matchesAll(constraints, node)))
      this.#deps.fail(
        `${name}: placed on ${task.nodeId}, which does not satisfy ${constraints.map(c => c.text).join(', ')}`,
      )
    if (!past.some(({ node }) => takesTasks(node)))
      this.#deps.fail(`${name}: placed on ${task.nodeId}, which takes no tasks`)
    const joined = this.tasks.get(task.joinedTaskId)
    if (joinsService(task) && joined?.nodeId !== task.nodeId)
      this.#deps.fail(`${name}: placed on ${task.nodeId}, and joins a task on ${joined?.nodeId}`)
    const most = task.spec?.placement?.maxReplicasPerNode ?? 0
    const beside = [...this.tasks.values()].filter(
      other =>
        other.serviceId === task.serviceId &&
        other.nodeId === task.nodeId &&
        other.id !== task.id &&
        !(task.desiredState === TaskState.READY && slotOf(other) === slotOf(task)) &&
        // A pending task's preassigned node has yet to be confirmed, against the same limit.
        observedState(other) >= TaskState.ASSIGNED &&
        isActive(other),
    )
    if (most > 0 && bySlot(beside).size >= most)
      this.#deps.fail(
        `${name}: placed on ${task.nodeId} beside ${beside.length}, not ${most} in all`,
      )
  }

  #capacity(nodeId: string): void {
    const node = this.nodes.get(nodeId)
    if (!node?.description?.resources) return
    const tasks = [...this.tasks.values()].filter(t => t.nodeId === nodeId && holdsResources(t))
    const fault = capacityFault(node, tasks, ({ id }) => this.#released.has(id))
    if (fault !== undefined) this.#deps.fail(`node ${nodeId}: ${fault}`)
  }

  #job(serviceId: string): void {
    const service = this.services.get(serviceId)
    const broken = service && brokenJob(service, this.tasks.values())
    if (broken !== undefined) this.#deps.fail(`job ${service?.spec?.annotations?.name}: ${broken}`)
  }

  #judge(fault: string | undefined): void {
    if (fault !== undefined) this.#deps.fail(fault)
  }

  #ports(): void {
    const holders = new Map<string, string>()
    for (const service of this.services.values()) {
      for (const port of service.endpoint?.ports ?? []) {
        if (port.published === 0 || port.mode === PublishMode.HOST) continue
        const key = `${port.published}/${port.protocol}`
        const other = holders.get(key)
        if (other !== undefined && other !== service.id)
          this.#deps.fail(`port ${key} is published by ${other} and by ${service.id}`)
        holders.set(key, service.id)
      }
    }
  }
}

export function takesTasks(node: Node): boolean {
  const availability = node.spec?.availability ?? NodeAvailability.ACTIVE
  return node.status?.state === NodeState.NODE_READY && availability === NodeAvailability.ACTIVE
}

function put<T extends { readonly id: string }>(
  map: Map<string, T>,
  before: T | undefined,
  after: T | undefined,
): void {
  if (after) map.set(after.id, after)
  else if (before) map.delete(before.id)
}

function replicasOf(service: Service | undefined): number {
  const spec = service && effectiveService(service).spec
  return spec?.mode === 'replicated' ? spec.replicated.replicas : 0
}

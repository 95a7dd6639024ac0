// Healthy work is left alone. An agent may stop a running container only if the user asked for it,
// its replacement has taken over, or a fence requires it. availability.ts limits how many tasks a
// user's change may stop, and requests.ts detects containers that are cut off from traffic.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import { satisfies } from '../../../services/task/constraints.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import type { World } from '../cluster.ts'
import { same } from '../history.ts'
import { isMigration } from '../hooks.ts'
import { slotOf } from '../slots.ts'
import { localSources } from './data.ts'
import { describeReplica, type Replica, type ReportViolation, runningReplicas } from './observer.ts'
import { isDrained } from './stop-reasons.ts'

/**
 * A lease can still expire after a session has opened, until the assignments arrive. This includes
 * the second between two samples.
 */
const RENEWAL_MS = 1_500

export class HealthyWorkIsLeftAlone {
  readonly stats = { stops: 0 }
  readonly #world: World
  readonly #report: ReportViolation
  /** Tasks that may be stopped. A stop cannot be revoked, even if its reason no longer holds. */
  readonly #released = new Set<string>()
  readonly #stopping = new Set<string>()
  /** The creation order of the newest task that has started, keyed by service and slot. */
  readonly #newest = new Map<string, number>()
  readonly #order = new Map<string, number>()
  /** When each host was last seen without a session. */
  readonly #disconnectedAtMs = new Map<string, number>()

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  changed(change: StoreChange): void {
    if (change.kind === 'task' && change.after && !change.before)
      this.#order.set(change.after.id, this.#order.size)
    const id = (change.after ?? change.before)?.id
    const hasNewPorts = change.kind === 'service' && changesPorts(change.before, change.after)
    for (const task of this.#world.invariants.tasks.values()) {
      if (hasNewPorts && id === task.serviceId) this.#released.add(task.id)
      const isAffected =
        change.kind === 'volume' ||
        id === task.id ||
        id === task.serviceId ||
        id === task.nodeId ||
        id === task.joinedTaskId
      if (isAffected) this.#review(task)
    }
  }

  sample(): void {
    const world = this.#world
    for (const host of world.hosts)
      if (world.sessionOf(host) === '')
        this.#disconnectedAtMs.set(host.id, world.timeline.monotonic())
  }

  started({ task }: Replica): void {
    const slot = slotOf(task)
    this.#newest.set(slot, Math.max(this.#newest.get(slot) ?? 0, this.#order.get(task.id) ?? 0))
  }

  /** Called when an agent stops or removes a running container. */
  stops(replica: Replica): void {
    this.stats.stops += 1
    if (this.mayStop(replica)) return void this.#stopping.add(replica.task.id)
    this.#report(
      `${describeReplica(replica)} is stopped, although no user asked for it and nothing has replaced it`,
    )
  }

  wasSignalled({ id }: Task): boolean {
    return this.#stopping.has(id)
  }

  mayStop(replica: Replica): boolean {
    const { host, task } = replica
    if (host.engine.containers.get(task.id)?.health === 'unhealthy') return true
    // A reason is not enough: the managers must have decided the stop, which handover.ts checks.
    const stored = this.#world.invariants.tasks.get(task.id)
    const isOrdered = stored?.desiredState !== TaskState.RUNNING
    if (this.#stopping.has(task.id)) return true
    return (
      (this.#released.has(task.id) && isOrdered) || this.isReplaced(task) || this.isFenced(replica)
    )
  }

  #review(task: Task): void {
    if (this.#released.has(task.id)) return
    if (this.#isRequested(task)) this.#released.add(task.id)
  }

  /** Whether the user changed, moved or stopped the task, or set a policy that does. */
  #isRequested(task: Task): boolean {
    const { services, nodes, tasks, volumes } = this.#world.invariants
    const service = services.get(task.serviceId)
    if (!service || service.stopped || isOutdated(task, service)) return true
    if (isFailedAttempt(task, service)) return true
    // availability.ts checks that a scale-down removes no more slots than requested.
    if (task.desiredState === TaskState.REMOVE) return true
    // Migrations and scheduled runs have time limits.
    if (isMigration(task) || service.spec?.schedule) return true
    const evictor = services.get(tasks.get(task.eviction?.forTaskId ?? '')?.serviceId ?? '')
    if (evictor && (evictor.spec?.priority ?? 0) > (service.spec?.priority ?? 0)) return true
    if (task.nodeId === '') return false
    const node = nodes.get(task.nodeId)
    if (!node || isDrained(task, node)) return true
    if (!satisfies(task.spec?.placement?.constraints ?? [], node)) return true
    const joined = tasks.get(task.joinedTaskId)
    if (task.joinedTaskId !== '' && !(joined && isRunnable(joined))) return true
    return localSources(task).some(name => volumes.named(name)?.move?.fromNodeId === task.nodeId)
  }

  isReplaced(task: Task): boolean {
    const slot = slotOf(task)
    if ((this.#newest.get(slot) ?? 0) > (this.#order.get(task.id) ?? 0)) return true
    const others = runningReplicas(this.#world).filter(other => other.task.id !== task.id)
    return others.some(other => slotOf(other.task) === slot)
  }

  isFenced({ host, task }: Replica): boolean {
    const { volumes } = this.#world.invariants
    const hasLease =
      hasExclusiveVolume(task) || localSources(task).some(name => volumes.named(name)?.failover)
    const connectedMs =
      this.#world.timeline.monotonic() - (this.#disconnectedAtMs.get(host.id) ?? -Infinity)
    const isCutOff = this.#world.sessionOf(host) === '' || connectedMs < RENEWAL_MS
    return hasLease && (isCutOff || host.isShuttingDown)
  }
}

function changesPorts(before: Service | undefined, after: Service | undefined): boolean {
  const [was, is] = [before?.spec, after?.spec]
  return !same(was?.endpoint, is?.endpoint) || !same(was?.routes, is?.routes)
}

/** Whether the task's revision has failed, and the task does not show that it works in its slot. */
function isFailedAttempt(task: Task, service: Service): boolean {
  if (!service.watch || !hasFailedRevision(service)) return false
  if (!task.status?.runningAtMs) return !isRunnable(task) && localSources(task).length === 0
  return task.crashCount > 0 || Boolean(service.watch.responses?.errors)
}

function isOutdated(task: Task, { spec, jobStatus }: Service): boolean {
  return !same(task.spec, spec?.task) || task.jobIteration !== (jobStatus?.iteration ?? 0)
}

// Requests are served. Once a second, this follows every virtual IP, published port and route of
// every host to the containers behind it. traffic.ts checks that planned changes fail no requests,
// and astray.ts checks that new replicas receive requests.
import { NodeState, TaskState } from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { backendOf, backendsAt, type Entrance } from './entrances.ts'
import type { HealthyWorkIsLeftAlone } from './healthy-work.ts'
import {
  describeReplica,
  Durations,
  reaches,
  type Replica,
  type ReportViolation,
} from './observer.ts'

/** The "first seconds after a fault", during which requests may fail. */
export const GRACE_SECONDS = 5

export class RequestsAreServed {
  readonly stats = { requests: 0, 'routed requests': 0 }
  readonly #world: World
  readonly #work: HealthyWorkIsLeftAlone
  readonly #report: ReportViolation
  readonly #durations = new Durations()
  /** The replicas that were in service in the last sample, keyed by host and entrance. */
  #serving = new Map<string, readonly Replica[]>()

  constructor(world: World, work: HealthyWorkIsLeftAlone, report: ReportViolation) {
    this.#world = world
    this.#work = work
    this.#report = report
  }

  sample(entrances: readonly Entrance[], replicas: readonly Replica[]): void {
    const world = this.#world
    this.#durations.advance()
    const before = this.#serving
    this.#serving = new Map()
    for (const entrance of entrances) {
      const attached = replicas.filter(replica => backendOf(replica, entrance) !== '')
      const own = attached.filter(({ task }) => task.serviceId === entrance.serviceId)
      for (const host of own.length > 0 ? world.hosts : []) {
        if (entrance.kind === 'virtual IP' && !attached.some(each => each.host === host)) continue
        // A host that has booted is checked again once it has received its backends.
        const key = `${host.id} ${host.powerCuts} ${entrance.name}`
        const backends = backendsAt(host, entrance)
        const wasServing = (replica: Replica): boolean =>
          before.get(key)?.some(({ task }) => task.id === replica.task.id) === true
        const serving = own.filter(
          replica =>
            backends.includes(backendOf(replica, entrance)) ||
            (wasServing(replica) && !this.#isRetired(replica)),
        )
        // A DOWN host cannot receive a new replica, even if it has listed the address before.
        const isKnown = (replica: Replica): boolean =>
          wasServing(replica) || !world.invariants.wasRecently(host.id, NodeState.DOWN)
        this.#serving.set(key, serving.filter(isKnown))
        const reachable = serving.filter(replica => reaches(world, host, replica.host))
        const canServe = (replica: Replica): boolean =>
          backends.includes(backendOf(replica, entrance)) || !this.#isShuttingDown(replica)
        if (reachable.some(canServe) && canRedirect(host, entrance))
          this.#request(host, entrance, backends, reachable)
      }
    }
  }

  /** A task that was replaced and told to stop is no longer a replica, even if it still runs. */
  #isRetired({ task }: Replica): boolean {
    const stored = this.#world.invariants.tasks.get(task.id)
    return !(stored && isDesired(stored)) && this.#work.isReplaced(task)
  }

  /** A task that stops ahead of its successor serves again only if its node cannot stop it. */
  #isShuttingDown({ host, task }: Replica): boolean {
    const { invariants } = this.#world
    const stored = invariants.tasks.get(task.id)
    if (!stored || stored.desiredState === TaskState.REMOVE) return true
    return !isDesired(stored) && (invariants.works(host.id) || this.#work.wasSignalled(task))
  }

  #request(
    host: Host,
    entrance: Entrance,
    backends: readonly string[],
    reachable: readonly Replica[],
  ): void {
    this.stats[entrance.kind === 'route' ? 'routed requests' : 'requests'] += 1
    for (const backend of backends) {
      if (reachable.some(replica => backendOf(replica, entrance) === backend)) continue
      this.#observe(
        `${host.id} sends requests for ${entrance.name} to ${backend}, where no replica responds`,
      )
    }
    for (const replica of reachable) {
      if (backends.includes(backendOf(replica, entrance)) || this.#work.mayStop(replica)) continue
      this.#observe(
        `${host.id} sends no requests for ${entrance.name} to healthy ${describeReplica(replica)}`,
      )
    }
  }

  #observe(evidence: string): void {
    if (this.#durations.observe(evidence) >= GRACE_SECONDS) this.#report(evidence)
  }
}

/** Only a running agent redirects traffic, and only if the kernel or the proxy accepts changes. */
function canRedirect(host: Host, { kind }: Entrance): boolean {
  if (host.daemon === undefined || host.daemon.life.isPaused) return false
  return kind === 'route' ? host.proxy.isManaged : !host.isKernelStuck
}

// Requests are served. Once a second, this follows every virtual IP, published port and route of
// every host to the containers behind it. traffic.ts checks that planned changes fail no requests,
// and astray.ts checks that new replicas receive requests.
import { placeOf } from '../balancer.ts'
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
const GRACE_SECONDS = 5

export class RequestsAreServed {
  readonly stats = { requests: 0, 'routed requests': 0 }
  readonly #world: World
  readonly #work: HealthyWorkIsLeftAlone
  readonly #report: ReportViolation
  readonly #durations = new Durations()
  /** The replicas that were in service in the last sample, keyed by host and entrance. */
  #serving = new Map<string, readonly Replica[]>()
  /** The host on which each backend was last seen running. */
  readonly #locations = new Map<string, Host>()
  /** The last sample in which each host was unable to report changes or to receive them. */
  readonly #impairedAt = new Map<Host, number>()
  #second = 0

  constructor(world: World, work: HealthyWorkIsLeftAlone, report: ReportViolation) {
    this.#world = world
    this.#work = work
    this.#report = report
  }

  started({ host, task }: Replica): void {
    for (const { networkId, address } of task.networks)
      this.#locations.set(placeOf(networkId, address), host)
  }

  sample(entrances: readonly Entrance[], replicas: readonly Replica[]): void {
    const world = this.#world
    this.#second += 1
    this.#durations.advance()
    for (const host of world.hosts)
      if (world.sessionOf(host) === '' || !host.engine.isResponsive || host.diskFactor > 1)
        this.#impairedAt.set(host, this.#second)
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
        const serving = own.filter(
          replica =>
            backends.includes(backendOf(replica, entrance)) ||
            before.get(key)?.some(({ task }) => task.id === replica.task.id),
        )
        this.#serving.set(key, serving)
        const reachable = serving.filter(replica => reaches(world, host, replica.host))
        // No program can redirect traffic while the kernel is rejecting changes.
        if (reachable.length > 0 && !host.isKernelStuck)
          this.#request(host, entrance, backends, reachable)
      }
    }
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
      const there = this.#locations.get(backend) ?? host
      const isUninformed =
        this.#isImpaired(host) || this.#isImpaired(there) || !reaches(this.#world, host, there)
      this.#observe(
        `${host.id} sends requests for ${entrance.name} to ${backend}, where no replica responds`,
        isUninformed ? 'unreachable-backend' : undefined,
      )
    }
    for (const replica of reachable) {
      if (backends.includes(backendOf(replica, entrance)) || this.#work.mayStop(replica)) continue
      this.#observe(
        `${host.id} sends no requests for ${entrance.name} to healthy ${describeReplica(replica)}`,
        this.#work.wasAbsent(replica) ? 'down-node-cut-off' : undefined,
      )
    }
  }

  #isImpaired(host: Host): boolean {
    return this.#second - (this.#impairedAt.get(host) ?? -Infinity) <= GRACE_SECONDS
  }

  #observe(...[evidence, known]: Parameters<ReportViolation>): void {
    if (this.#durations.observe(evidence) >= GRACE_SECONDS) this.#report(evidence, known)
  }
}

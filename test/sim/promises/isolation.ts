// Stacks are isolated. Each service is treated as a separate stack. The simulation has no packet
// filter, so this checks only the networks that containers join and where requests are sent.
import { PublishMode } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { backendOf, backendsAt, type Entrance, entrancesOf } from './entrances.ts'
import { describeReplica, reaches, type Replica, type ReportViolation } from './observer.ts'

export class StacksAreIsolated {
  readonly #world: World
  readonly #report: ReportViolation
  /** Every port and route that a service has ever had, as `service name`. */
  readonly #declared = new Set<string>()

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  servicesChanged(): void {
    for (const { serviceId, name } of entrancesOf(this.#world))
      this.#declared.add(`${serviceId} ${name}`)
  }

  started(replica: Replica): void {
    const { networks, spec, endpoint, routePorts } = replica.task
    const ports = [...(endpoint?.ports ?? []), ...(endpoint?.spec?.ports ?? [])]
    const isPublic = routePorts.length > 0 || ports.some(({ mode }) => mode !== PublishMode.HOST)
    for (const { networkId } of networks) {
      if (spec?.networks.some(({ target }) => target === networkId)) continue
      if (isPublic && this.#world.invariants.networks.get(networkId)?.spec?.ingress) continue
      this.#report(`${describeReplica(replica)} joins undeclared network ${networkId}`)
    }
  }

  sample(entrances: readonly Entrance[], replicas: readonly Replica[]): void {
    for (const entrance of entrances) {
      // The clients of a virtual IP share a network with all of its possible backends.
      if (entrance.kind === 'virtual IP') continue
      const foreign = replicas.filter(
        ({ task }) => !this.#declared.has(`${task.serviceId} ${entrance.name}`),
      )
      for (const host of this.#world.hosts) this.#follow(host, entrance, foreign)
    }
  }

  #follow(host: Host, entrance: Entrance, foreign: readonly Replica[]): void {
    const backends = backendsAt(host, entrance)
    for (const replica of foreign)
      if (
        backends.includes(backendOf(replica, entrance)) &&
        reaches(this.#world, host, replica.host)
      )
        this.#report(
          `${host.id} sends requests for ${entrance.name} to ${describeReplica(replica)}, which belongs to another service`,
        )
  }
}

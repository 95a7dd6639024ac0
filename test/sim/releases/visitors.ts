// Sends requests to every route through every host's proxy, which counts the responses by task.
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { reaches, type Replica, runningReplicas } from '../promises/observer.ts'
import type { Programs } from './programs.ts'

export class Visitors {
  readonly stats = { responses: 0, '5xx responses': 0 }
  /** The requests per second and host, by route. */
  readonly rates = new Map<string, number>()
  readonly #world: World
  readonly #programs: Programs

  constructor(world: World, programs: Programs) {
    this.#world = world
    this.#programs = programs
    this.#tick()
  }

  #tick(): void {
    const world = this.#world
    const replicas = new Map<string, Replica>()
    for (const replica of runningReplicas(world))
      for (const { address } of replica.task.networks) replicas.set(address, replica)
    for (const host of world.hosts)
      for (const [route, rate] of this.rates) {
        const servers = host.proxy
          .servers(route)
          .flatMap(address => replicas.get(address) ?? [])
          .filter(server => reaches(world, host, server.host))
        const requests = servers.length > 0 ? Math.floor(rate + world.random.next()) : 0
        for (let sent = 0; sent < requests; sent++) this.#request(host, route, world.pick(servers))
      }
    world.timeline.after(1_000, () => this.#tick())
  }

  #request({ proxy }: Host, route: string, { task }: Replica): void {
    const isError = this.#world.chance(this.#programs.errorShare(task))
    proxy.count(route, task.id, isError)
    this.stats.responses += 1
    if (isError) this.stats['5xx responses'] += 1
  }
}

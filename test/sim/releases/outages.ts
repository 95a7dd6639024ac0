// The faults during good releases. Only one host is affected at a time, so quorum is kept.
import type { World } from '../cluster.ts'
import type { Nemesis } from '../nemesis.ts'
import type { Stage } from '../scenarios/stage.ts'
import type { Site } from './site.ts'

const FAULTS = ['reboots', 'lost nodes', 'isolated nodes', 'leader changes'] as const

export class Outages {
  readonly stats: Record<string, number> = {}
  readonly #world: World
  readonly #nemesis: Nemesis
  #endMs = Infinity

  constructor({ world, nemesis }: Stage) {
    this.#world = world
    this.#nemesis = nemesis
  }

  start(): void {
    const { timeline } = this.#world
    timeline.after(3_000 + this.#world.below(30_000), () => {
      if (timeline.monotonic() >= this.#endMs) return
      timeline.after(this.#inject(), () => {
        this.#world.trace('outage: over')
        this.#nemesis.heal()
        this.start()
      })
    })
  }

  stopIn(ms: number): void {
    this.#endMs = Math.min(this.#endMs, this.#world.timeline.monotonic() + ms)
  }

  restartDatabase(site: Site, inMs: number): void {
    const world = this.#world
    world.timeline.after(inMs, () => {
      for (const { id, nodeId, serviceName } of site.tasks('db')) {
        this.#note('database restarts', serviceName)
        world.hosts.find(host => host.id === nodeId)?.engine.exit(id, world.pick([0, 137]))
      }
    })
  }

  /** @returns how long the fault lasts */
  #inject(): number {
    const world = this.#world
    const fault = world.pick(FAULTS)
    const host = (fault === 'leader changes' && world.leader()) || world.pick(world.hosts)
    this.#note(fault, host.id)
    if (fault === 'leader changes') host.kill()
    else if (fault === 'isolated nodes') world.isolate(host)
    else host.cutPower()
    return fault === 'lost nodes' ? 45_000 + world.below(45_000) : 3_000 + world.below(25_000)
  }

  #note(fault: string, what: string): void {
    this.stats[fault] = (this.stats[fault] ?? 0) + 1
    this.#world.trace(`outage: ${fault} ${what}`)
  }
}

// A small simulated cluster whose leader can change, and services that reserve memory.
import type { Test } from 'tap'
import { leaderLoops } from '../../../../manager/leader-loops.ts'
import { type Service, TaskState } from '../../../../proto/index.ts'
import { aService, aTaskSpec, settle, type SpecInit, World } from '../../world.ts'

export const GIB = 2 ** 30

/** Leaves out the loops for volumes, certificates and stacks, which follow the reaper. */
function schedulingLoops(deps: World['deps']): World['parts'] {
  const { loops, ...parts } = leaderLoops(deps)
  return { ...parts, loops: loops.slice(0, loops.findIndex(({ name }) => name === 'reaper') + 1) }
}

export class ElectingWorld extends World {
  override readonly parts = schedulingLoops(this.deps)
  #leader = this.parts

  /** These loops wait only for promises and timers, so one turn of the event loop is enough. */
  override async run(ms: number): Promise<void> {
    const untilMs = this.clock.awakeMs + ms
    do await new Promise(setImmediate)
    while (this.clock.step(untilMs))
    this.clock.advance(untilMs - this.clock.awakeMs)
  }

  override get dispatcher(): World['dispatcher'] {
    return this.#leader.dispatcher
  }

  override async stop(): Promise<void> {
    const stopping = async (): Promise<boolean> => {
      for (const loop of this.#leader.loops.toReversed()) await loop.stop()
      return true
    }
    const stopped = stopping()
    while (!(await Promise.race([stopped, settle().then(() => false)]))) await this.run(1)
  }

  /** Creates a service, and gives it time to start. */
  async deploy(service: Service): Promise<Service> {
    const created = await this.create(service)
    await this.run(3_000)
    return created
  }

  /** Returns the number of running tasks of each service. */
  counts(...services: readonly Service[]): readonly number[] {
    return services.map(({ id }) => this.running(id).length)
  }

  crash({ id }: Service): void {
    for (const task of this.running(id)) this.agent(task.nodeId).report(task, TaskState.FAILED)
  }

  /** Replaces the leader with one that knows only the store. Silent agents do not reconnect. */
  async elect(): Promise<void> {
    await this.stop()
    this.#leader = schedulingLoops(this.deps)
    for (const loop of this.#leader.loops) loop.start()
    await this.run(20)
    for (const agent of this.agents.values()) if (!agent.silent) agent.connect()
  }
}

export async function anElectingWorld(t: Test, nodes: readonly string[]): Promise<ElectingWorld> {
  const world = new ElectingWorld()
  await world.start(nodes)
  t.teardown(() => world.stop())
  return world
}

/** Builds a service whose tasks reserve `gib` of a node's 8 GiB. */
export function sized(name: string, gib: number, spec: SpecInit = {}): Service {
  const resources = { reservations: { memoryBytes: gib * GIB } }
  return aService(name, { ...spec, task: aTaskSpec({ resources, ...spec.task }) })
}

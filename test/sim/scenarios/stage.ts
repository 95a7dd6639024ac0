// Helpers that scenarios use to control a cluster. They reuse the client, fault injector and final
// checks of the randomized runs.
import { make } from '../../../proto/codec.ts'
import {
  type NodeSpec,
  type ServiceSpecInit,
  type Task,
  type TaskSpecInit,
  v1,
} from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import { settle } from '../calm.ts'
import { Client, type Request } from '../client.ts'
import type { Traits, World } from '../cluster.ts'
import { finished, serviceOf } from '../episode.ts'
import type { Host } from '../host.ts'
import { Nemesis } from '../nemesis.ts'
import { DIGEST } from '../specs.ts'

/**
 * A short sequence of requests and faults. Each step waits for a cluster state, so the seed affects
 * only the details. Most scenarios have no assertions and rely on the same checkers as the
 * randomized runs.
 */
export interface Scenario {
  readonly traits?: Partial<Traits>
  /** May return counts of what happened. */
  play(stage: Stage): Promise<void> | Promise<Readonly<Record<string, number>>>
}

/** Builds the spec for a replicated service. */
export function replicated(replicas: number, task: TaskSpecInit = {}): ServiceSpecInit {
  return { replicated: { replicas }, task }
}

export class Stage {
  readonly world: World
  readonly nemesis: Nemesis
  readonly #client: Client

  constructor(world: World) {
    this.world = world
    this.nemesis = new Nemesis(world)
    this.#client = new Client(world)
  }

  /** Runs the cluster until it is idle and passes all convergence checks. */
  async settle(): Promise<void> {
    await settle(this.world)
  }

  /** Creates the service or replaces its spec. */
  async deploy(name: string, init: ServiceSpecInit): Promise<void> {
    const container = { image: `web:1${DIGEST}`, stopGraceMs: 1_000, ...init.task?.container }
    const task = { ...init.task, container }
    const spec = make(v1.ServiceSpec, { ...init, annotations: { name }, task })
    const id = serviceOf(this.world, name)?.id
    await this.call((control, caller) =>
      id === undefined
        ? control.createService({ spec }, caller)
        : control.updateService({ id, specVersion: 0, spec, rollback: false }, caller),
    )
  }

  async remove(name: string): Promise<void> {
    const request = make(v1.RemoveServiceRequest, { id: name })
    await this.call((control, caller) => control.removeService(request, caller))
  }

  /** Creates an overlay network. @returns the part of a task's spec that attaches the task to it */
  async network(name: string): Promise<TaskSpecInit> {
    const spec = make(v1.NetworkSpec, { annotations: { name }, driver: 'overlay' })
    const { network } = await this.call((control, caller) =>
      control.createNetwork({ spec }, caller),
    )
    return { networks: [{ target: network?.id ?? '' }] }
  }

  async drain({ id }: Host, { moveData = false } = {}): Promise<void> {
    const request = { id, moveData, cancel: false }
    await this.call((control, caller) => control.drainNode(request, caller))
  }

  async changeNode(id: string, change: Partial<NodeSpec>): Promise<void> {
    const { spec, meta } = this.world.invariants.nodes.get(id) ?? {}
    if (!spec || !meta) throw new Error(`scenario: node ${id} does not exist`)
    const request = { id, specVersion: meta.specVersion, spec: { ...spec, ...change } }
    await this.call((control, caller) => control.updateNode(request, caller))
  }

  /** Returns the first task of the service whose desired state is running. */
  task(name: string): Task {
    const tasks = [...this.world.invariants.tasks.values()]
    const task = tasks.find(each => each.serviceName === name && isDesired(each))
    if (!task) throw new Error(`scenario: service ${name} has no task`)
    return task
  }

  hostOf({ id, nodeId }: Task): Host {
    const host = this.world.hosts.find(each => each.id === nodeId)
    if (!host) throw new Error(`scenario: task ${id} has no node`)
    return host
  }

  /** Returns a host that is not a manager and does not run the task. */
  workerWithout({ nodeId }: Task): Host {
    return this.world.pick(this.world.hosts.filter(host => host.raftId === 0 && host.id !== nodeId))
  }

  async until(what: string, isSo: () => boolean): Promise<void> {
    if (!(await finished(this.world, Promise.resolve(), isSo)))
      throw new Error(`scenario: timed out waiting until ${what}`)
  }

  /** Calls the leader, and runs the cluster until it has responded. */
  async call<T>(work: Request<T>): Promise<T> {
    const outcome = await this.world.finished(this.#client.call(work))
    if (outcome.is !== 'done') throw new Error(`scenario: a request failed: ${outcome.why}`)
    return outcome.value
  }
}

// Passes the events of a simulated cluster to the checkers of the five promises.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import type { PromiseName } from '../../chaos/production/oracle/episode.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { DataIsKept } from './data.ts'
import { entrancesOf } from './entrances.ts'
import { Fallbacks } from './fallback.ts'
import { Groups } from './groups.ts'
import { Handovers } from './handover.ts'
import { HealthyWorkIsLeftAlone } from './healthy-work.ts'
import { StacksAreIsolated } from './isolation.ts'
import { replicaOf, type ReportViolation, runningReplicas } from './observer.ts'
import { NoForbiddenOverlap } from './overlap.ts'
import { RequestsAreServed } from './requests.ts'
import { StatusIsTrue } from './status.ts'

const SECOND_MS = 1_000

export class Promises {
  readonly #world: World
  readonly #data: DataIsKept
  readonly #work: HealthyWorkIsLeftAlone
  readonly #handovers: Handovers
  readonly #groups: Groups
  readonly #fallbacks: Fallbacks
  readonly #overlap: NoForbiddenOverlap
  readonly #requests: RequestsAreServed
  readonly #status: StatusIsTrue
  readonly #isolation: StacksAreIsolated

  constructor(world: World) {
    this.#world = world
    this.#data = new DataIsKept(world, this.#reporter('data is kept'))
    this.#work = new HealthyWorkIsLeftAlone(world, this.#reporter('healthy work is left alone'))
    this.#handovers = new Handovers(world, this.#reporter('healthy work is left alone'))
    this.#groups = new Groups(world, this.#reporter('healthy work is left alone'))
    this.#fallbacks = new Fallbacks({
      services: world.invariants.services,
      reportData: this.#reporter('data is kept'),
      reportRevision: this.#reporter('requests are served'),
    })
    this.#overlap = new NoForbiddenOverlap(world, this.#reporter('data is kept'))
    this.#requests = new RequestsAreServed(world, this.#work, this.#reporter('requests are served'))
    this.#status = new StatusIsTrue(world, this.#reporter('status is true'))
    this.#isolation = new StacksAreIsolated(world, this.#reporter('stacks are isolated'))
    world.timeline.after(SECOND_MS, () => this.#sample())
  }

  /** Counts of what was checked. */
  get stats(): Readonly<Record<string, number>> {
    return {
      ...this.#data.stats,
      ...this.#work.stats,
      ...this.#handovers.stats,
      ...this.#groups.stats,
      ...this.#fallbacks.stats,
      ...this.#requests.stats,
    }
  }

  #reporter(promise: PromiseName): ReportViolation {
    return evidence => this.#world.fail(`broken promise "${promise}": ${evidence}`)
  }

  changed(change: StoreChange): void {
    this.#work.changed(change)
    this.#data.changed(change)
    this.#groups.changed(change)
    this.#fallbacks.changed(change)
    if (change.kind !== 'service' || !change.after) return
    this.#isolation.servicesChanged()
  }

  /** Called after all changes of a store version. */
  committed(): void {
    this.#handovers.committed()
    this.#groups.committed()
    this.#overlap.committed()
  }

  /** Called when an engine reports that a container has started or exited. */
  containerChanged(host: Host, taskId: string): void {
    const replica = replicaOf(host, taskId)
    if (!replica) return
    for (const checker of [this.#data, this.#overlap, this.#work, this.#isolation, this.#fallbacks])
      checker.started(replica)
  }

  /** Called when an agent is about to stop or remove a container. */
  stops(host: Host, taskId: string): void {
    const replica = replicaOf(host, taskId)
    if (!replica) return
    this.#work.stops(replica)
    this.#data.write(replica)
  }

  /** Whether the host may have to stop the task immediately to release its volume. */
  isFenced(host: Host, taskId: string): boolean {
    const replica = replicaOf(host, taskId)
    return replica !== undefined && this.#work.isFenced(replica)
  }

  /** Called when a user has removed a volume. */
  volumeRemoved(name: string): void {
    this.#data.removed(name)
  }

  /** Called when the cluster has converged. */
  settled(): void {
    this.#data.settled()
    this.#status.settled()
  }

  #sample(): void {
    const [entrances, replicas] = [entrancesOf(this.#world), runningReplicas(this.#world)]
    this.#work.sample()
    this.#isolation.sample(entrances, replicas)
    this.#requests.sample(entrances, replicas)
    this.#status.sample(replicas)
    this.#world.timeline.after(SECOND_MS, () => this.#sample())
  }
}

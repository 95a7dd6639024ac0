// Two containers of a slot that must not overlap never do, however long the first takes to stop.
// second-runs.ts checks jobs, and volumes.ts checks that not even a DOWN node has a second writer.
import { NodeState } from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import { runsAlone, sharedSources, sharesAddress, slotOf } from '../slots.ts'
import { describeReplica, type Replica, type ReportViolation, runningReplicas } from './observer.ts'

export class NoForbiddenOverlap {
  readonly #world: World
  readonly #report: ReportViolation
  /** The tasks that were told to stop on a DOWN node, which cannot report that they have. */
  readonly #lost = new Set<string>()

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  committed(): void {
    const { invariants } = this.#world
    for (const task of invariants.tasks.values())
      if (!isDesired(task) && invariants.wasRecently(task.nodeId, NodeState.DOWN))
        this.#lost.add(task.id)
  }

  started(replica: Replica): void {
    const { task } = replica
    const service = this.#world.invariants.services.get(task.serviceId)
    // A task may start just after the spec that allowed that has been replaced.
    const shared = [service?.spec, service?.previousSpec].flatMap(sharedSources)
    for (const other of runningReplicas(this.#world)) {
      if (other.task.id === task.id || slotOf(other.task) !== slotOf(task)) continue
      if (this.#lost.has(task.id) || this.#lost.has(other.task.id)) continue
      if (
        [task, other.task].some(each => runsAlone(each, shared)) ||
        sharesAddress(task, other.task)
      )
        this.#report(`${describeReplica(replica)} overlaps with ${describeReplica(other)}`)
    }
  }
}

// Adds the capacity claims of data groups to the cluster view while tasks are being placed.
import { make } from '../../../proto/codec.ts'
import { type Resources, type Task, v1 } from '../../../proto/index.ts'
import type { ClusterView } from '../cluster-view.ts'
import { demandTimes, missingTasks } from './best-node.ts'
import type { DataGroupMember } from './member.ts'

/**
 * Placeholder tasks that occupy the capacity reserved for data groups. They are in the cluster view
 * only between calls to `show` and `hide`, so that unschedulable tasks are evaluated and explained
 * against the real cluster state.
 */
export class Placeholders {
  /**
   * Whether any placeholder task occupied capacity. If so, a task that could not be placed may fit
   * once the placeholders are removed from the view.
   */
  wereShown = false
  readonly #view: ClusterView
  /** IDs of the placeholder tasks that are currently in the cluster view. */
  readonly #shown = new Set<string>()
  #isShowing = false

  constructor(view: ClusterView) {
    this.#view = view
  }

  show(nowMs: number): void {
    this.#isShowing = true
    for (const { member } of this.#view.claims.current(nowMs)) this.update(member)
  }

  /**
   * Updates a data group member's placeholder task to match its reserved capacity, and drops the
   * reservation once all of the member's tasks are placed.
   */
  update(member: DataGroupMember): void {
    const view = this.#view
    const count = missingTasks(member, view)
    if (count === 0) view.claims.remove(member.id)
    this.release(member)
    const info = view.nodes.get(view.claims.nodeOf(member.id) ?? '')
    if (!info || !this.#isShowing || !view.claims.occupies(member.id)) return
    const task = placeholderOf(member, demandTimes(member.model, count))
    view.place({ task, nodeId: info.node.id, generic: undefined }, info)
    this.#shown.add(task.id)
    this.wereShown = true
  }

  /**
   * Releases the capacity reserved for a data group member, so that the member's own tasks can use
   * it.
   */
  release(member: DataGroupMember): void {
    if (this.#shown.delete(idOf(member))) this.#view.removeTask(idOf(member))
  }

  hide(): void {
    this.#isShowing = false
    for (const id of this.#shown) this.#view.removeTask(id)
    this.#shown.clear()
  }
}

const idOf = ({ id }: DataGroupMember): string => `claim/${id}`

/**
 * Returns a placeholder task that occupies `reservations` and the data group member's host ports,
 * and has no other effect.
 */
function placeholderOf(member: DataGroupMember, reservations: Resources): Task {
  const spec = make(v1.TaskSpec, { resources: { reservations } })
  return { ...member.model, id: idOf(member), serviceId: idOf(member), spec }
}

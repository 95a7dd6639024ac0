// Writes tasks to the log without the fields that they share, because a spec can be hundreds of
// kilobytes and a service can have thousands of tasks. An update action contains only the changed
// fields (task-change.ts), and a create action omits the fields that another task in the same
// transaction already contains. Snapshots are deduplicated in the same way (task-codec.ts).
import { ActionKind, type StoreAction, type Task } from '../../../proto/index.ts'
import { changeOf } from './task-change.ts'

/** Fields that may be large and are common to a service's tasks. */
type Shared = Pick<Task, 'spec' | 'serviceLabels' | 'engine'>

/**
 * Whether two tasks share their large fields. Comparing references is enough, because updates reuse
 * the unchanged parts.
 */
export function sharesParts(a: Shared | undefined, b: Shared): boolean {
  return (
    a !== undefined &&
    a.spec === b.spec &&
    a.serviceLabels === b.serviceLabels &&
    a.engine === b.engine
  )
}

/** Removes redundant fields from the tasks in one transaction, processing its actions in order. */
export class TaskShortener {
  /**
   * For each spec, the last task that was written in full and the position of its action in the
   * transaction.
   */
  readonly #whole = new Map<Task['spec'], { readonly task: Task; readonly number: number }>()

  /**
   * @param number the action's position in the transaction, starting at 1
   * @param stored if the action is an update, the stored task that it replaces
   */
  shorten(action: StoreAction, number: number, stored: Task | undefined): StoreAction {
    const { object, kind, baseVersion } = action
    if (object !== 'task' || kind === ActionKind.DELETE || kind === ActionKind.REQUIRE)
      return action
    const { task } = action
    const other = this.#whole.get(task.spec)
    const isAsStored = kind === ActionKind.UPDATE && sharesParts(stored, task)
    if (!isAsStored && !sharesParts(other?.task, task)) {
      this.#whole.set(task.spec, { task, number })
      return action
    }
    if (isAsStored && stored) return changeOf(baseVersion, task, stored)
    const like = other?.number ?? 0
    const shortTask = { ...task, spec: null, serviceLabels: {}, engine: null }
    return { kind, baseVersion, like, object: 'shortTask', shortTask }
  }
}

/** Fills in an abbreviated task with the shared fields of the task that it refers to. */
export function completed(short: Task, other: Partial<Task> = {}): Task {
  const { spec = null, serviceLabels = {}, engine = null } = other
  return Object.assign(short, { spec, serviceLabels, engine })
}

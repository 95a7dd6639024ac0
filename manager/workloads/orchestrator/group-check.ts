// Applies the group check to the decisions of one plan.
import type { Node, Task, Wait } from '../../../proto/index.ts'
import { isWorkingMember } from '../../../services/group/members.ts'
import type { GroupCheckOptions } from '../../gate/group.ts'
import type { ReconcileInput } from './plan.ts'

/** The part of a plan's draft that the check uses. */
interface CheckedDraft {
  readonly situation: ReconcileInput
  readonly nowMs: number
  latest(task: Task): Task
  node(id: string): Node | undefined
  due(atMs: number): void
}

/** A change in another service of the group does not wake this one. */
const RECHECK_MS = 500

/** Returns why the task's group or dependents cannot spare it now, or undefined if they can. */
export function awaitGroup(
  draft: CheckedDraft,
  task: Task,
  options: GroupCheckOptions = {},
): Wait | undefined {
  if (!isWorkingMember(task, draft.node(task.nodeId))) return undefined
  // A task whose successor serves matters only to the members that join its namespaces.
  if (options.overlaps && !draft.situation.sidecars.length) return undefined
  const latest = (each: Task): Task => draft.latest(each)
  const wait = draft.situation.groupObstacle(task, { ...options, latest })
  const dependent = options.overlaps ? undefined : draft.situation.dependentWaits.get(task.id)
  if (wait || dependent) draft.due(draft.nowMs + RECHECK_MS)
  // Otherwise the pending successor would be reported as the reason why the drain is waiting.
  return wait && options.staysDown ? { ...wait, progressAtMs: 0 } : (wait ?? dependent)
}

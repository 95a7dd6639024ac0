// Decides whether a new task's failure counts against its revision, in an update or a deploy.
import { type Node, type RevisionWatch, type Task, TaskState } from '../../proto/index.ts'
import { appliedAtMs, createdAtMs, observedState } from '../task/task.ts'
import { isShortageVictim } from '../task/crash.ts'
import { isEngineUp } from '../node/node.ts'

/** The exit codes of a command that is not executable, or was not found. */
const NOT_EXECUTED: readonly number[] = [126, 127]
/** How long it takes to notice that a node is lost, or for a returned node to report its tasks. */
export const NODE_REPORT_MS = 10_000

/** Causes outside the spec, after which a service can still converge. */
export interface FailureExcuses {
  /** Whether a node that could run the tasks is unavailable. */
  readonly awaitsNode: () => boolean
  /** Whether the task has crashed while its node or a dependency was unavailable. */
  readonly isExcused: (task: Task) => boolean
}

export interface FailureContext {
  readonly watch: RevisionWatch | null
  readonly node: Node | undefined
  /** Returns until when dependencies were unavailable, or undefined if the service has none. */
  troubledUntilMs(): number | undefined
}

/** `unchecked` means that a dependency may yet turn out to be the cause. */
export type FailureBlame = 'revision' | 'unchecked' | 'excused'

export function blameFor(task: Task, context: FailureContext): FailureBlame {
  const { watch, node } = context
  if (isShortageVictim(task)) return 'excused'
  const atMs = appliedAtMs(task)
  if (hasNodeChanged(task, node, atMs)) return 'excused'
  if (observedState(task) === TaskState.REJECTED) return 'revision'
  if (NOT_EXECUTED.includes(task.status?.container?.exitCode ?? 0)) return 'revision'
  if (watch && atMs <= watch.checkedAtMs) return atMs <= watch.excusedAtMs ? 'excused' : 'revision'
  const untilMs = context.troubledUntilMs()
  if (untilMs === undefined) return 'revision'
  return atMs <= untilMs ? 'excused' : 'unchecked'
}

/** Whether the task may be gone with its node. Proxies count failures to reach it as its errors. */
export function mayBeUnreachable(task: Task, node: Node | undefined, nowMs: number): boolean {
  return node !== undefined && (!isEngineUp(node) || hasNodeChanged(task, node, nowMs))
}

/** Only a node's latest state change is stored, so it excuses all earlier failures too. */
function hasNodeChanged(task: Task, node: Node | undefined, atMs: number): boolean {
  const changedAtMs = node?.status?.sinceMs ?? 0
  return createdAtMs(task) < changedAtMs && atMs < changedAtMs + NODE_REPORT_MS
}

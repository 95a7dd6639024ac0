// Why a release has failed, and the text that reports it.
import type { ResponseCounts, Task } from '../../proto/index.ts'
import { pluralize } from '../format/counted.ts'
import { crashText } from '../task/crash.ts'
import { failureText } from './failure-text.ts'

/** `task` is the one whose status explains the failure. */
export type ReleaseCause =
  | SlotCause
  | PlacementCause
  | { readonly kind: 'failedStart'; readonly task: Task }
  /** `tasks` are the crashes of all slots, and `task` is the last of them. */
  | { readonly kind: 'crashes'; readonly task: Task; readonly tasks: readonly Task[] }
  | { readonly kind: 'serverErrors'; readonly counts: ResponseCounts }
  | { readonly kind: 'resetConnections' }
  | { readonly kind: 'failedPeer'; readonly service: string }

export type SlotCause = { readonly slot: string; readonly task: Task } & (
  | { readonly kind: 'abandoned' | 'healthOverdue' | 'earlyExits' }
  | { readonly kind: 'crashLoop'; readonly count: number }
)

export type PlacementCause =
  | { readonly kind: 'unplacedSlot'; readonly slot: string; readonly task: Task }
  | {
      readonly kind: 'unplacedTasks'
      readonly service: string
      readonly count: number
      readonly task: Task | undefined
    }
  | { readonly kind: 'unplacedHook'; readonly job: string }
  | { readonly kind: 'noEligibleNode' }

export function taskOfCause(cause: ReleaseCause): Task | undefined {
  return 'task' in cause ? cause.task : undefined
}

/** Describes the cause without the task's output, which not every user may read. */
export function releaseCauseText(cause: ReleaseCause): string {
  switch (cause.kind) {
    case 'failedStart':
      return `a new task ${failureText(cause.task)}`
    case 'crashes':
      return `${pluralize(cause.tasks.length, 'new task')} failed within a minute of starting; the last one ${failureText(cause.task)}`
    case 'crashLoop':
      return `${cause.slot} failed ${cause.count} times in a row`
    case 'abandoned':
      return `${cause.slot} stopped and will not be restarted`
    case 'earlyExits':
      return `${cause.slot} is not up: it keeps exiting with code 0`
    case 'healthOverdue':
      return `${cause.slot} has not passed its health check, and keeps running because it may be recovering its data`
    case 'serverErrors':
      return `${cause.counts.errors} of ${cause.counts.total} responses of the new tasks were 5xx errors`
    case 'resetConnections':
      return 'the new tasks refused or reset too many connections'
    case 'failedPeer':
      return `the update of ${cause.service} in the same group failed`
    case 'unplacedSlot':
      return `${cause.slot} cannot be scheduled: ${cause.task.explanation?.summary}`
    case 'unplacedTasks':
      return `${cause.count} of ${cause.service}'s tasks cannot be scheduled`
    case 'unplacedHook':
      return `the task of ${cause.job} cannot be scheduled`
    case 'noEligibleNode':
      return 'no node satisfies its placement constraints'
  }
}

/** Like releaseCauseText(), followed by how the slot's task ended, such as `exit 1: no table`. */
export function releaseCauseDetail(cause: ReleaseCause): string {
  const hasEnded = cause.kind === 'crashLoop' || cause.kind === 'abandoned'
  const text = releaseCauseText(cause)
  return hasEnded ? `${text}: ${crashText(cause.task)}` : text
}

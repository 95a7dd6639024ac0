// Why a task stops. Decisions use these values, and the reasons in a task are only for users.
// @see docs/design/replacement.md
import type { Task } from '../../proto/index.ts'

/** Why a slot needs another task. */
export type ReplacementCause = 'exit' | 'joined' | 'lost' | 'drain' | 'unfit' | 'move' | 'update'

export type StopCause =
  ReplacementCause | 'surplus' | 'scale' | 'request' | 'volume' | 'backup' | 'eviction' | 'restore'

/** Returns why the task was stopped ahead of its successor, or undefined if it was not. */
export function stopFirstCause({ leaving }: Task): StopCause | 'unknown' | undefined {
  return (leaving?.stopFirstCause || undefined) as StopCause | 'unknown' | undefined
}

export function wasStoppedFirst(task: Task): boolean {
  return stopFirstCause(task) !== undefined
}

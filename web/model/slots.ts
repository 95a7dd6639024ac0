import type { ConsoleServiceRow, ConsoleTaskRow } from '../../proto/console.ts'
import { TaskState } from '../../proto/index.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { isWanted } from './display-state.ts'

/** A service's replica slot, with the task that is being replaced and its replacement. */
export interface ConsoleSlot {
  readonly name: string
  /** The task that is being replaced or moved. It is set only until that task has stopped. */
  readonly old: ConsoleTaskRow | undefined
  /** The current task. Undefined until the replacement is created. */
  readonly present: ConsoleTaskRow | undefined
}

/** Returns a service's slots in order, ignoring terminated tasks. */
export function slotsOf(
  service: ConsoleServiceRow,
  tasks: readonly ConsoleTaskRow[],
): readonly ConsoleSlot[] {
  const live = tasks.filter(task => task.state <= TaskState.RUNNING)
  const newestFirst = live.toSorted((a, b) => b.order - a.order)
  return [...Map.groupBy(newestFirst, task => task.name)]
    .map(([name, [newest, ...others]]) => {
      const isOld = newest !== undefined && !(isWanted(newest) && isCurrent(newest, service))
      return isOld
        ? { name, old: newest, present: undefined }
        : { name, old: others[0], present: newest }
    })
    .toSorted((a, b) => naturalCompare(a.name, b.name))
}

export function isCurrent(task: ConsoleTaskRow, service: ConsoleServiceRow): boolean {
  return task.fingerprint === service.fingerprint
}

/** Returns the terminated tasks, newest first. */
export function historyOf(tasks: readonly ConsoleTaskRow[]): readonly ConsoleTaskRow[] {
  return tasks
    .filter(task => task.state > TaskState.RUNNING)
    .toSorted((a, b) => b.sinceMs - a.sinceMs || b.order - a.order)
}

// Checks that the event log alone explains the history of every task: why it was created and why it
// was stopped.
import type { StoreChange } from '../../manager/state/store/types.ts'
import type { Event, Task } from '../../proto/index.ts'
import { isTerminal, isDesired, observedState, taskName } from '../../services/task/task.ts'

type Move = 'create' | 'stop'

export class Told {
  /** The task creations and stops recorded in the store's history. */
  readonly #moves: { readonly move: Move; readonly task: Task; readonly version: number }[] = []

  changed(change: StoreChange, version: number): void {
    if (change.kind !== 'task' || !change.after) return
    const { before, after: task } = change
    if (!before) this.#moves.push({ move: 'create', task, version })
    else if (isDesired(before) && !isDesired(task) && !isTerminal(observedState(before)))
      this.#moves.push({ move: 'stop', task, version })
  }

  /**
   * Describes the first task event that is missing from `events`, has no cause, or reports
   * something that never happened. `events` must contain all retained events. Returns undefined if
   * the events are correct.
   */
  fault(events: readonly Event[]): string | undefined {
    const told = new Map<string, Event>()
    for (const event of events)
      if (event.kind === 'task') told.set(`${event.action} ${event.objectId}`, event)
    const oldest = events[0]?.version ?? 0
    const happened = new Set<string>()
    for (const { move, task, version } of this.#moves) {
      const key = `${move} ${task.id}`
      happened.add(key)
      const event = told.get(key)
      const name = `${move} of task ${taskName(task)} (${task.id}) at version ${version}`
      if (version > oldest && !event) return `no event tells the ${name}`
      if (event?.cause === '') return `no cause is told for the ${name}`
    }
    const invented = [...told.keys()].find(key => /^(create|stop) /.test(key) && !happened.has(key))
    return invented && `an event tells "${invented}", which never happened`
  }
}

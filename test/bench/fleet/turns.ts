// Hundreds of agents share the event loop of a process. If it gave each of them its new tasks in
// one turn, that would take seconds, and no agent would send a heartbeat meanwhile. Hosts of their
// own do not wait for each other in this way.

/** Tasks that agents get in one turn of the event loop. */
const TASKS = 300

const waiting: { readonly tasks: number; readonly deliver: () => void }[] = []

/**
 * Calls `deliver` after those that were passed before it.
 * @param tasks number of tasks in its message
 */
export function inTurn(tasks: number, deliver: () => void): void {
  if (waiting.push({ tasks, deliver }) === 1) setImmediate(turn)
}

function turn(): void {
  let left = TASKS
  const last = waiting.findIndex(({ tasks }) => (left -= tasks) <= 0)
  const due = waiting.splice(0, last < 0 ? waiting.length : last + 1)
  if (waiting.length > 0) setImmediate(turn)
  for (const { deliver } of due) deliver()
}

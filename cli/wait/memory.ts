// The state that is preserved between convergence checks. It records when each condition began, and
// remembers failures that may since have been pruned from the task history.
import type { Service, Task } from '../../proto/index.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import { earlyExits } from '../../services/task/early-exit.ts'
import { RELEASE_POLICIES } from '../../services/release/policies.ts'
import type { SlotView } from './view.ts'

/** The judge compares the reasons of all the failures that it is given. */
const FAILURES_KEPT = RELEASE_POLICIES.attended.crashes

export interface WaitHistory {
  readonly steadySinceMs: number | undefined
  readonly stuckSinceMs: number | undefined
  /** The last three consecutive failed tasks in each replica slot, oldest first. */
  readonly failures: ReadonlyMap<string, readonly Task[]>
  /**
   * The last three tasks of each slot that exited with code 0 soon after starting, oldest first.
   */
  readonly exits: ReadonlyMap<string, readonly Task[]>
}

export const EMPTY_WAIT_HISTORY: WaitHistory = {
  steadySinceMs: undefined,
  stuckSinceMs: undefined,
  failures: new Map(),
  exits: new Map(),
}

/**
 * Returns the updated state after a convergence check. Conditions that no longer hold are cleared.
 */
export function updateWaitHistory(
  memory: WaitHistory,
  service: Service,
  slots: readonly SlotView[],
  seen: { readonly isSteady: boolean; readonly isStuck: boolean },
  nowMs: number,
): WaitHistory {
  return {
    steadySinceMs: seen.isSteady ? (memory.steadySinceMs ?? nowMs) : undefined,
    stuckSinceMs: seen.isStuck ? (memory.stuckSinceMs ?? nowMs) : undefined,
    failures: collect(memory.failures, slots, service, tasks => tasks.filter(hasCrashed)),
    exits: collect(memory.exits, slots, service, earlyExits),
  }
}

/**
 * Merges the tasks chosen by `select` into the previously recorded tasks, keeping only those that
 * match the current spec. Recorded tasks are retained even after they are pruned from the task
 * history.
 */
function collect(
  before: ReadonlyMap<string, readonly Task[]>,
  slots: readonly SlotView[],
  service: Service,
  select: (tasks: readonly Task[]) => readonly Task[],
): ReadonlyMap<string, readonly Task[]> {
  const version = service.meta?.specVersion ?? 0
  const collected = new Map<string, readonly Task[]>()
  for (const slot of slots) {
    const seen = select(slot.current).filter(task => task.specVersion === version)
    const known = (before.get(slot.key) ?? []).filter(task => task.specVersion === version)
    const ids = new Set(seen.map(task => task.id))
    const all = [...known.filter(task => !ids.has(task.id)), ...seen.toReversed()]
    if (all.length > 0) collected.set(slot.key, all.slice(-FAILURES_KEPT))
  }
  return collected
}

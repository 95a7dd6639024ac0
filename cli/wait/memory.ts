// The state that a wait keeps between two evaluations: the start of conditions, and failures that
// the task history no longer has.
import type { Service, Task } from '../../proto/index.ts'
import { earlyExits } from './early-exit.ts'
import { type SlotView, hasFailed } from './view.ts'

/** Number of equal failures in a row after which waiting is pointless. */
export const SAME_FAILURES = 3

export interface Memory {
  readonly steadySinceMs: number | undefined
  readonly stuckSinceMs: number | undefined
  /** Failures in a row since the last success, by slot, newest last; three at most. */
  readonly failures: ReadonlyMap<string, readonly Task[]>
  /** The same for tasks that exited with 0 soon after their start. */
  readonly exits: ReadonlyMap<string, readonly Task[]>
}

export const BLANK: Memory = {
  steadySinceMs: undefined,
  stuckSinceMs: undefined,
  failures: new Map(),
  exits: new Map(),
}

/** The memory after an evaluation, without conditions that have ended. */
export function remember(
  memory: Memory,
  service: Service,
  slots: readonly SlotView[],
  seen: { readonly isSteady: boolean; readonly isStuck: boolean },
  nowMs: number,
): Memory {
  return {
    steadySinceMs: seen.isSteady ? (memory.steadySinceMs ?? nowMs) : undefined,
    stuckSinceMs: seen.isStuck ? (memory.stuckSinceMs ?? nowMs) : undefined,
    failures: collect(memory.failures, slots, service, tasks => tasks.filter(hasFailed)),
    exits: collect(memory.exits, slots, service, earlyExits),
  }
}

/**
 * Adds the selected tasks of the current spec. Known ones are kept when the task history has
 * dropped them.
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
    if (all.length > 0) collected.set(slot.key, all.slice(-SAME_FAILURES))
  }
  return collected
}

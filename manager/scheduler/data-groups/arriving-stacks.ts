// `docker stack deploy` creates a stack's services one at a time. A task whose placement would
// decide where data is stored waits until the stack appears complete, so that its whole data group
// is known.
import type { Task } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { createdAtMs } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { preferredNodes } from '../filters/volumes.ts'

/**
 * How long to wait for a stack's next service to be created. The Docker CLI queries the registry
 * before it creates each service, which takes about a second.
 */
const QUIET_MS = 3_000
const WAIT_MAX_MS = 60_000

export interface StackDeferral {
  readonly ready: readonly Task[]
  readonly deferred: readonly Task[]
  /** The earliest time at which a deferred task becomes ready, in Unix ms. */
  readonly dueMs: number | undefined
}

export function deferIncompleteStacks(
  tasks: readonly Task[],
  view: ClusterView,
  tx: ReadTx,
  nowMs: number,
): StackDeferral {
  let latest: ReadonlyMap<string, number> | undefined
  let dueMs: number | undefined
  const deferred = new Set<Task>()
  for (const task of tasks) {
    const stack = task.serviceLabels[STACK_LABEL]
    if (stack === undefined || task.nodeId !== '' || !view.links.memberFor(task)) continue
    // A stack that has a record in the store was deployed in one transaction, so all of its
    // services already exist.
    if (tx.byName('stack', stack).length > 0 || hasHome(task, view)) continue
    latest ??= latestCreations(tx, nowMs)
    const untilMs = Math.min((latest.get(stack) ?? 0) + QUIET_MS, createdAtMs(task) + WAIT_MAX_MS)
    if (untilMs <= nowMs) continue
    deferred.add(task)
    dueMs = Math.min(dueMs ?? untilMs, untilMs)
  }
  const ready = deferred.size === 0 ? tasks : tasks.filter(task => !deferred.has(task))
  return { ready, deferred: [...deferred], dueMs }
}

function hasHome(task: Task, view: ClusterView): boolean {
  return preferredNodes(task, view).length > 0
}

/** Returns the creation time of each stack's newest service, by stack name. */
function latestCreations(tx: ReadTx, nowMs: number): ReadonlyMap<string, number> {
  const latest = new Map<string, number>()
  for (const { spec, meta } of tx.list('service')) {
    const stack = spec?.annotations?.labels[STACK_LABEL]
    const atMs = meta?.createdAtMs ?? 0
    // Ignore timestamps that are in the future, because they were recorded before the clock was set
    // back.
    if (stack !== undefined && atMs <= nowMs && atMs > (latest.get(stack) ?? 0))
      latest.set(stack, atMs)
  }
  return latest
}

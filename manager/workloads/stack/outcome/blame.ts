// Decides whether a service that cannot converge counts against the deploy that changed it.
import type { Service, Task } from '../../../../proto/index.ts'
import { isReady } from '../../../../services/node/node.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { isLargeEnough } from '../../../../services/resource/demand.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { EXCUSE_MAX_MS, troubleFinder } from '../../rollout/watch/dependencies.ts'
import { blameFor, type FailureExcuses } from '../../../../services/release/excuses.ts'

/** A node that was lost longer than this before the deploy is not expected back. */
const ABSENCE_MAX_MS = 5 * 60_000

/** @param startedAtMs when the deploy was accepted */
export function excusesOf(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
  nowMs: number,
): FailureExcuses {
  const troubledUntilMs = troubleFinder(tx, service, startedAtMs)
  let isNodeMissing: boolean | undefined
  return {
    awaitsNode: () => (isNodeMissing ??= isEligibleNodeDown(tx, service, startedAtMs, nowMs)),
    isExcused: (task: Task) => {
      const { watch } = service
      const blame = blameFor(task, { watch, node: tx.get('node', task.nodeId), troubledUntilMs })
      return blame === 'excused' || (blame === 'unchecked' && watch !== null)
    },
  }
}

/** A node that has long been gone excuses nothing, unless it still has a task of the service. */
function isEligibleNodeDown(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
  nowMs: number,
): boolean {
  const used = new Set(
    tx
      .tasksOfService(service.id)
      .filter(isDesired)
      .map(task => task.nodeId),
  )
  return tx
    .list('node')
    .filter(node => !isReady(node))
    .filter(({ status }) => nowMs < Math.max(startedAtMs, status?.sinceMs ?? 0) + EXCUSE_MAX_MS)
    .filter(
      ({ id, status }) => used.has(id) || (status?.sinceMs ?? 0) > startedAtMs - ABSENCE_MAX_MS,
    )
    .some(node => nodeMatches(service, node) && isLargeEnough(node, service.spec?.task ?? null))
}

// When a control loop cannot change an object, this module records the reason on that object. The
// `why`, `ps` and `inspect` commands show this reason.
import { isTerminal, observedState } from '../../services/task/task.ts'
import type { Kind, Tx } from '../state/store/types.ts'

/** Identifies the object that a write applies to. */
export interface WriteSubject {
  readonly kind: Kind
  readonly id: string
}

/**
 * Records `reason` on the object, prefixed with the loop's name. Passing an empty string clears the
 * reason. Reasons from other sources are never overwritten. Clusters, stacks and volumes have no
 * field for a reason, so their reasons only appear in the leader's log.
 */
export function recordRejection(tx: Tx, subject: WriteSubject, loop: string, reason: string): void {
  const { kind, id } = subject
  const text = reason === '' ? '' : `${loop}: ${reason}`
  const mayReplace = (current: string): boolean =>
    current !== text && (current === '' || current.startsWith(`${loop}: `))
  if (kind === 'container') {
    const taskId = tx.get(kind, id)?.taskId ?? ''
    recordRejection(tx, { kind: 'task', id: taskId }, loop, reason)
  } else if (kind === 'task') {
    const task = tx.get(kind, id)
    if (!task?.status || isTerminal(observedState(task)) || !mayReplace(task.status.error)) return
    tx.update(kind, { ...task, status: { ...task.status, error: text } })
  } else if (kind === 'service') {
    const service = tx.get(kind, id)
    if (service && mayReplace(service.blockedBy)) tx.update(kind, { ...service, blockedBy: text })
  } else if (kind === 'network') {
    const network = tx.get(kind, id)
    if (network && mayReplace(network.blockedBy)) tx.update(kind, { ...network, blockedBy: text })
  } else if (kind === 'node') {
    const node = tx.get(kind, id)
    if (!node?.status || !mayReplace(node.status.message)) return
    tx.update(kind, { ...node, status: { ...node.status, message: text } })
  }
}

// What status says about sealed copies that have had to yield.
// @see docs/design/clones.md#when-a-copy-yields
import type { Stack } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { nameOf } from '../kinds/object-names.ts'
import { isActive } from '../task/task.ts'
import type { Finding, StatusState } from './problem.ts'

/** Returns the names of the copies that have a volume or a task's container on the node. */
export function copiesOnNode(state: StatusState, nodeId: string): readonly string[] {
  const copies = state.list('stack').filter(({ clone }) => clone)
  if (copies.length === 0) return []
  const volumes = state.list('volume').filter(it => it.copies.some(each => each.nodeId === nodeId))
  const services = state
    .tasksOnNode(nodeId)
    .filter(task => isActive(task) || task.leaving?.suspended)
    .flatMap(({ serviceId }) => state.get('service', serviceId) ?? [])
  const owners = new Set([...volumes, ...services].map(({ owner }) => owner))
  return copies.map(nameOf).filter(name => owners.has(name))
}

export function stoppedCopyFinding(state: StatusState, stack: Stack): Finding | undefined {
  if (!stack.clone || stack.removing) return undefined
  const name = nameOf(stack)
  const reason = state.list('service').find(it => it.owner === name && it.stopReason)?.stopReason
  return reason ? copyStop(name, reason) : undefined
}

export function copyStop(copy: string, reason: string): Finding {
  const name = shellQuote(copy)
  return {
    code: 'copy-stopped',
    message: `was stopped, because it is a sealed copy and ${reason}`,
    remedy: `resolve that and run: skein stack start ${name}; or delete the copy with its data: skein stack rm ${name}`,
  }
}

/** Continues the remedy for a node that is low on disk space, or returns ''. */
export function copySpaceAdvice(state: StatusState, nodeId: string): string {
  return copiesOnNode(state, nodeId)
    .map(copy => `; to delete a sealed copy there, run: skein stack rm ${shellQuote(copy)}`)
    .join('')
}

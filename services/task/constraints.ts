import type { Node, Service, Task } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { matchesAll } from '../constraint/match.ts'
import { parseConstraint } from '../constraint/parse.ts'

/**
 * Whether the node satisfies the service's current constraints. A constraint that cannot be parsed
 * matches no node.
 */
export function nodeMatches(service: Service, node: Node): boolean {
  return satisfies(service.spec?.task?.placement?.constraints ?? [], node)
}

/**
 * Whether the node satisfies the constraints of the task's own revision, except those that the
 * service has since dropped. Constraints that were added later are applied by the rolling update.
 */
export function meetsOwnConstraints(task: Task, service: Service, node: Node): boolean {
  const current = service.spec?.task?.placement?.constraints ?? []
  const own = task.spec?.placement?.constraints ?? []
  return (
    satisfies(own, node) ||
    satisfies(
      own.filter(text => current.includes(text)),
      node,
    )
  )
}

/** The tasks of a revision share one list, which every plan checks for each of them. */
const parsed = memoized((texts: readonly string[]) => texts.map(parseConstraint))

/** Whether the node satisfies all constraints. */
export function satisfies(texts: readonly string[], node: Node): boolean {
  if (texts.length === 0) return true
  try {
    return matchesAll(parsed(texts), node)
  } catch {
    return false
  }
}

// Reads a stack's objects and revisions.
import type { Revision, Service, ServiceSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import { redacted } from '../../services/permissions/field.ts'
import { TASK_SPEC } from '../../services/permissions/specs.ts'
import type { PartKind } from '../../services/kinds/descriptors.ts'
import { withPlainBinds } from '../../services/data/bound-volume.ts'
import { successorName } from '../allocator/replaced-networks.ts'
import type { ReadTx, Tables } from '../state/store/types.ts'

/** Returns the name of the object's stack, or undefined if it does not belong to a stack. */
export function stackOf(object: Tables[PartKind]): string | undefined {
  return object.spec?.annotations?.labels[STACK_LABEL]
}

/** Returns a stack's objects of the given kind. */
export function partsOf<K extends PartKind>(
  tx: ReadTx,
  kind: K,
  stack: string,
): readonly Tables[K][] {
  const all = tx.list(kind)
  const byStack = knownParts(all) as Map<string, readonly Tables[K][]>
  const parts = byStack.get(stack) ?? all.filter(part => stackOf(part) === stack)
  if (parts.length > 0) byStack.set(stack, parts)
  return parts
}

/** The store returns the same list until an object changes, and a deploy asks for each service. */
const knownParts = memoized<readonly object[], Map<string, readonly object[]>>(() => new Map())

/** Returns a stack's services, excluding hook jobs and services that a deploy has removed. */
export function servicesOf(tx: ReadTx, stack: string): readonly Service[] {
  return partsOf(tx, 'service', stack).filter(each => !each.rollout?.hookOf && !each.retiring)
}

/** Returns a stack's retained revisions, oldest first. */
export function revisionsOf(tx: ReadTx, stackId: string): readonly Revision[] {
  return byStackId(tx.list('revision')).get(stackId) ?? []
}

const byStackId = memoized((all: readonly Revision[]) => Map.groupBy(all, each => each.stackId))

export function newestRevisionOf(tx: ReadTx, stackName: string): Revision | undefined {
  const [stack] = tx.byName('stack', stackName)
  return stack && revisionsOf(tx, stack.id).at(-1)
}

/**
 * Returns the spec with network IDs replaced by names, because a recreated network has a different
 * ID.
 */
export function portable(tx: ReadTx, stored: ServiceSpec): ServiceSpec {
  const spec = withPlainBinds(stored)
  if (!spec.task) return spec
  const networks = spec.task.networks.map(each => {
    const network = tx.get('network', each.target)
    const target = successorName(network) ?? network?.spec?.annotations?.name ?? each.target
    return { ...each, target }
  })
  return { ...spec, task: redacted(TASK_SPEC, { ...spec.task, networks }) }
}

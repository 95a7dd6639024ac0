import { SOURCE_LABEL, STACK_LABEL } from '../../../../services/compose/stack.ts'
import type { Annotations } from '../../../../proto/index.ts'
import { PART_KINDS, type PartKind, isPartKind } from '../../../../services/kinds/descriptors.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { Tables } from '../../../state/store/types.ts'
import { stackOf, partsOf } from '../../../revisions/stacks.ts'

export { stackOf, partsOf }

export { PART_KINDS, SOURCE_LABEL, type PartKind, isPartKind }

export type StackResource = Tables[PartKind]

export function labelsOf(object: StackResource): Readonly<Record<string, string>> {
  return object.spec?.annotations?.labels ?? {}
}

/**
 * Returns the name under which the object was declared. For a later version of a secret or config,
 * this is the name of the first version.
 */
export function declaredNameOf(object: StackResource): string {
  return labelsOf(object)[SOURCE_LABEL] ?? nameOf(object)
}

/** Adds the label by which clients find an object's stack. */
export function labelled(
  annotations: Annotations | null,
  stack: string,
  more: Readonly<Record<string, string>> = {},
): Annotations {
  const labels = { ...annotations?.labels, [STACK_LABEL]: stack, ...more }
  return { name: annotations?.name ?? '', labels }
}

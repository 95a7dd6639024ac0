import type { Annotations } from '../../proto/index.ts'
import { stacksOfLabels } from '../../services/project/compose-project.ts'

/**
 * Returns the stack of an object. An object outside any stack is treated as a stack with the
 * object's name.
 */
export function stackOf({
  spec,
}: {
  readonly spec: { readonly annotations: Annotations | null } | null
}): string {
  const { name = '', labels = {} } = spec?.annotations ?? {}
  return stacksOfLabels(labels)[0] ?? name
}

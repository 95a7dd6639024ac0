// Every service of a sealed copy has a constraint on a label that no node really has. Managers that
// can seal a copy treat it as met by every node that can. Others find no node for the service, so
// they cannot start it without its seal.
// @see docs/design/clones.md#downgrades
import type { ServiceSpec, Task } from '../../proto/index.ts'

/** The constraint's value is the name of the copy's source. */
export const SEAL_NODE_LABEL = 'skein.sealed-copy-of'

const PREFIX = `node.labels.${SEAL_NODE_LABEL}==`

export function sealConstraint(source: string): string {
  return PREFIX + source
}

export function isSealConstraint(text: string): boolean {
  return text.startsWith(PREFIX)
}

/** Returns the source's name if the spec is that of a service in a sealed copy. */
export function sealedSourceOf(spec: ServiceSpec | null | undefined): string | undefined {
  return spec?.task?.placement?.constraints.find(isSealConstraint)?.slice(PREFIX.length)
}

export function isSealedTask({ spec }: Task): boolean {
  return spec?.placement?.constraints.some(isSealConstraint) ?? false
}

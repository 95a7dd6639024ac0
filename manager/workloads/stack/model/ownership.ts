// Restricts a deploy to resources that belong to its stack and to existing external resources.
import type { Node } from '../../../../proto/index.ts'
import { StatusError, objectError } from '../../../../runtime/errors.ts'
import { displayName, nodeName } from '../../../../services/kinds/object-names.ts'
import type { Tables } from '../../../state/store/types.ts'
import { type PartKind, stackOf } from './labels.ts'

/**
 * @param nodes names of the nodes whose engine has a local network with this name
 * @throws StatusError NotFound if the external resource does not exist
 */
export function requireExternalExists(
  kind: 'network' | 'secret' | 'config',
  name: string,
  found: object | undefined,
  nodes: readonly string[] = [],
): void {
  if (found) return
  const file = kind === 'network' ? '' : ' FILE'
  const own =
    nodes.length === 0
      ? ''
      : ` (the network with this name on ${nodes.join(', ')} is local to the Docker Engine)`
  const problem = `is declared as external, but could not be found${own}; create it first: skein ${kind} create ${name}${file}`
  const faults = [{ object: `${kind} ${name}`, field: '', problem }]
  throw new StatusError('NotFound', `${kind} "${name}" ${problem}`, { faults })
}

/** Returns the names of the nodes whose engine has a local network with this name. */
export function nodesWithNetwork(nodes: readonly Node[], name: string): readonly string[] {
  return nodes
    .filter(node => node.description?.engine?.ownNetworks.includes(name))
    .map(node => nodeName(node))
}

/** @throws StatusError AlreadyExists if the object does not belong to the stack */
export function requireOwnedByStack(stack: string, kind: PartKind, object: Tables[PartKind]): void {
  const owner = stackOf(object)
  if (owner === stack) return
  const name = displayName(object)
  const whose =
    owner === undefined ? 'and does not belong to a stack' : `and belongs to stack ${owner}`
  const remedy =
    kind === 'service' ? 'rename one of the services' : 'declare it as external, or rename it'
  throw objectError('AlreadyExists', `${kind} ${name}`, `already exists ${whose}; ${remedy}`)
}

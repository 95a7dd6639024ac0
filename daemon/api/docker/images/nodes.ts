import type { Node } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { isUp } from '../engines/request.ts'

/**
 * Returns the nodes that the repeatable `node` query parameter selects. The default is all nodes
 * that are up.
 * @throws StatusError NotFound if a node does not exist
 */
export async function selectedNodes(
  backend: Backend,
  call: DockerApiCall,
): Promise<readonly Node[]> {
  const { nodes } = await backend.control.listNodes({})
  const requested = call.query.getAll('node')
  if (requested.length === 0) return nodes.filter(isUp)
  const unknown = requested.find(name => !nodes.some(node => isNamed(node, name)))
  if (unknown !== undefined)
    throw new StatusError('NotFound', `node ${unknown.slice(0, 200)} not found`)
  return nodes.filter(node => requested.some(name => isNamed(node, name)))
}

const isNamed = (node: Node, name: string): boolean => node.id === name || nodeName(node) === name

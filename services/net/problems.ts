// What nodes have reported that they could not apply to their networks and published ports.
import { type Node, PublishMode, type Service } from '../../proto/index.ts'
import { isAgentUp } from '../node/node.ts'
import { nodeName } from '../kinds/object-names.ts'
import { hostAddressesOverlap, portKey } from './port.ts'

export interface UnavailablePort {
  /** For example, `8080/tcp`. */
  readonly port: string
  readonly node: string
  /** The cause and the remedy. */
  readonly message: string
}

/** Returns the service's published ports that connected nodes cannot serve. */
export function unavailablePorts(
  service: Service,
  nodes: Iterable<Node>,
): readonly UnavailablePort[] {
  const ports = service.endpoint?.ports.filter(({ mode }) => mode === PublishMode.INGRESS) ?? []
  if (ports.length === 0 || service.stopped) return []
  return [...nodes].flatMap(node =>
    problemsOf(node)
      .filter(it => ports.some(port => portKey(port) === it.port && hostAddressesOverlap(port, it)))
      .map(({ port, message }) => ({ port, message, node: nodeName(node) })),
  )
}

/** Returns the node's lasting problems that do not concern one published port. */
export function nodeNetworkProblems(node: Node): readonly string[] {
  return problemsOf(node).flatMap(({ port, message }) => (port === '' ? message : []))
}

/** Describes those problems for the nodes that have one of the tasks. */
export function networkProblemLines(
  nodes: readonly Node[],
  tasks: readonly { readonly nodeId: string }[],
): readonly string[] {
  const ids = new Set(tasks.map(({ nodeId }) => nodeId))
  return nodes
    .filter(({ id }) => ids.has(id))
    .flatMap(node =>
      nodeNetworkProblems(node).map(
        message => `node ${nodeName(node)} cannot apply its network configuration: ${message}`,
      ),
    )
}

function problemsOf(node: Node): NonNullable<Node['description']>['networkProblems'] {
  return (isAgentUp(node) && node.description?.networkProblems) || []
}

// Checks the WireGuard path between every two nodes, before any traffic depends on it.
import { make } from '../../../proto/codec.ts'
import {
  type LinkProbe,
  type NetworkQuestion,
  type Node,
  NodeState,
  v1,
} from '../../../proto/index.ts'
import { failedPrecondition, messageOf } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import { sortedNodeNames } from '../../../services/net/broken-paths.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'
import { peerOf } from '../../nodes/dispatcher/peers.ts'
import { type NodeQueryDeps, queryNode } from '../../nodes/query-node.ts'

const PROBLEMS_MAX = 10

interface NodeResult {
  readonly node: Node
  /** Why the node has no tunnel at all. */
  readonly problem?: string
  readonly probes: readonly LinkProbe[]
}

/**
 * @param linkMtu the packet size that the links must carry
 * @throws StatusError FailedPrecondition with the broken paths and their remedies
 */
export async function requireTunnels(
  deps: NodeQueryDeps,
  nodes: readonly Node[],
  linkMtu: number,
): Promise<void> {
  if (nodes.length < 2) return
  const down = nodes.filter(({ status }) => status?.state === NodeState.DOWN)
  if (down.length > 0)
    throw failedPrecondition(
      `nothing was encrypted, because the paths to these nodes cannot be checked while they are down: ${namesText(sortedNodeNames(down))}; start each one, or remove it with: skein node rm NODE`,
    )
  const peers = nodes.flatMap(node => peerOf(node) ?? [])
  const question = make(v1.NetworkQuestion, { tunnel: { peers, linkMtu } })
  const check = async (): Promise<readonly string[]> =>
    problemsOf(await Promise.all(nodes.map(node => ask(deps, node, question))))
  // A busy host may need longer for its first handshakes than one query lasts.
  if ((await check()).length === 0) return
  const problems = await check()
  if (problems.length === 0) return
  const more = problems.length > PROBLEMS_MAX ? [`and ${problems.length - PROBLEMS_MAX} more`] : []
  const listed = [...problems.slice(0, PROBLEMS_MAX), ...more].join('. ')
  throw failedPrecondition(`nothing was encrypted, because the check failed: ${listed}`)
}

async function ask(deps: NodeQueryDeps, node: Node, network: NetworkQuestion): Promise<NodeResult> {
  const name = nodeName(node)
  try {
    const response = await queryNode(deps, node.id, { kind: 'network', network })
    if (response.kind !== 'report') throw new Error('unexpected response')
    const { probes, problems } = response.report
    if (problems.length === 0) return { node, probes }
    const problem = `${name} cannot set up WireGuard (${problems.join(', ')}); on ${name}, run: skein doctor`
    return { node, probes: [], problem }
  } catch (error) {
    const problem = `${name} was not checked (${messageOf(error)}); see: skein node ls`
    return { node, probes: [], problem }
  }
}

/** Reports each pair of nodes once, and no path to a node that has a problem of its own. */
function problemsOf(results: readonly NodeResult[]): readonly string[] {
  const working = new Map(results.filter(it => !it.problem).map(({ node }) => [node.id, node]))
  const paths = results.flatMap(({ node, probes }) =>
    probes.flatMap(probe => {
      const peer = working.get(probe.peerId)
      return (peer && pathProblem(sortedNodeNames([node, peer]).join(' and '), probe)) ?? []
    }),
  )
  return [...results.flatMap(({ problem }) => problem ?? []), ...new Set(paths)]
}

function pathProblem(pair: string, { isEncrypted, mtu, wantedMtu }: LinkProbe): string | undefined {
  if (!isEncrypted)
    return `${pair} cannot complete a WireGuard handshake; allow ${WIREGUARD_PORT}/udp between them in both directions`
  if (mtu > 0 && mtu < wantedMtu)
    return `the link between ${pair} carries packets of up to ${mtu} bytes, but encryption needs ${wantedMtu}; raise the link's MTU, or lower the MTU of both hosts' interfaces to ${mtu}`
  return undefined
}

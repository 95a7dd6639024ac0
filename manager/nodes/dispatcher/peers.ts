import type { NetworkTable, Node, NodePeer } from '../../../proto/index.ts'
import type { ReadTx } from '../../state/store/types.ts'

export type Peers = ReadonlyMap<string, NodePeer>

export const NO_PEERS: Peers = new Map()

/**
 * Returns the nodes that a table refers to, by ID. Unchanged peers reuse the objects in `before`,
 * and `before` itself is returned if nothing changed.
 *
 * @param nodes IDs of the nodes that have an endpoint in the table; passing them avoids scanning
 * thousands of endpoints
 */
export function peersOf(
  tx: ReadTx,
  table: NetworkTable,
  before: Peers = NO_PEERS,
  nodes: Iterable<string> = table.endpoints.map(({ nodeId }) => nodeId),
): Peers {
  const peers = new Map<string, NodePeer>()
  const ids = new Set<string>()
  for (const { nodeId } of table.gateways) ids.add(nodeId)
  for (const nodeId of nodes) ids.add(nodeId)
  let isSame = true
  for (const id of ids) {
    const node = tx.get('node', id)
    const peer = node && peerOf(node)
    if (!peer) continue
    const known = before.get(id)
    const isKnown = known !== undefined && samePeer(known, peer)
    isSame &&= isKnown
    peers.set(id, isKnown ? known : peer)
  }
  return isSame && peers.size === before.size ? before : peers
}

/** Merges the peers of several networks. */
export function joinedPeers(all: readonly Peers[]): Peers {
  const [first = NO_PEERS, ...others] = all
  if (others.length === 0) return first
  return new Map(all.flatMap(peers => [...peers]))
}

function samePeer(a: NodePeer, b: NodePeer): boolean {
  return (
    a.address === b.address &&
    a.wireguardPublicKey === b.wireguardPublicKey &&
    a.wireguardAddress === b.wireguardAddress
  )
}

export function peerOf(node: Node): NodePeer | undefined {
  // In the tables that such a node still uses, an address may belong to another stack.
  if (node.status?.leftBehind) return undefined
  const address = node.description?.dataPathAddress || hostOf(node.status?.address ?? '')
  if (address === '') return undefined
  return {
    nodeId: node.id,
    address,
    wireguardPublicKey: node.description?.wireguardPublicKey ?? '',
    wireguardAddress: '',
  }
}

/** Extracts the host: `10.0.0.1:4711` and `ipv4:10.0.0.1:4711` both yield `10.0.0.1`. */
function hostOf(address: string): string {
  return /(\d+\.\d+\.\d+\.\d+)(?::\d+)?$/.exec(address)?.[1] ?? ''
}

// Decides which node holds the floating address. This is an assignment, not a lease: it does not
// expire, so the address stays where it is while the holder's daemon or the quorum is down.
import {
  type FloatingAssignment,
  type Node,
  NodeAvailability,
  NodeState,
} from '../../../proto/index.ts'
import { nodeAddress, isAgentUp, isStaleHost } from '../../../services/node/node.ts'

export interface FloatingView {
  /** The configured address, or '' if there is none. */
  readonly address: string
  readonly current: FloatingAssignment | null
  readonly nodes: readonly Node[]
  /** The nodes that are selected to serve routes. */
  readonly serving: readonly Node[]
}

/** Returns `current` itself if nothing changes. */
export function assignFloating(view: FloatingView): FloatingAssignment | null {
  const { address, current } = view
  if (address === '') return null
  const nodeId = chooseHolder(view)?.id ?? ''
  const next = { address, nodeId, epoch: (current?.epoch ?? 0) + 1 }
  if (current?.address !== address) return next
  const stays = current.nodeId === nodeId
  const previousNodeId = stays ? current.previousNodeId : current.nodeId
  const previous = view.serving.find(node => node.id === previousNodeId && mayHaveConnections(node))
  if (stays) return previous || !previousNodeId ? current : { ...next, epoch: current.epoch }
  const previousAddress = previous?.description?.proxy?.floatingVia
  if (!previousAddress || nodeId === '') return next
  return { ...next, previousNodeId: previous.id, previousAddress }
}

/** The clients of a host that is gone are better served by a reset. */
function mayHaveConnections(node: Node): boolean {
  const proxy = node.description?.proxy
  if (proxy?.floatingVia === '' || proxy?.floatingProblem) return false
  return node.status?.state !== NodeState.DOWN || isStaleHost(node)
}

function chooseHolder({ address, current, nodes, serving }: FloatingView): Node | undefined {
  // Announcing a node's own address from another node would cut that node off.
  if (nodes.some(node => ownsAddress(node, address))) return undefined
  const able = serving.filter(node => !node.description?.proxy?.floatingProblem)
  const holder = able.find(({ id }) => id === current?.nodeId)
  if (holder && !shouldRelease(holder)) return holder
  const [successor] = able.filter(canTakeOver).toSorted((a, b) => a.id.localeCompare(b.id))
  // Without a successor, a drained or unreachable holder may still be serving clients.
  return successor ?? holder
}

/** A daemon that has just restarted reports no proxy, or a stopped one without a problem. */
function shouldRelease({ spec, status, description }: Node): boolean {
  const proxy = description?.proxy
  const hasFailed = proxy ? !proxy.running && proxy.problem !== '' : false
  return (
    hasFailed || status?.state === NodeState.DOWN || spec?.availability === NodeAvailability.DRAIN
  )
}

function canTakeOver(node: Node): boolean {
  return isAgentUp(node) && node.description?.proxy?.running === true && !shouldRelease(node)
}

function ownsAddress(node: Node, address: string): boolean {
  const { dataPathAddress, proxy } = node.description ?? {}
  return [nodeAddress(node), dataPathAddress, ...(proxy?.addresses ?? [])].includes(address)
}

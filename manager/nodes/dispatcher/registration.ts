// The steps between an agent's hello message and its first assignments: check the protocol version,
// store the node's description, and send information about the cluster.
import { StatusError } from '../../../runtime/errors.ts'
import {
  type AgentMessage,
  type Cluster,
  type Node,
  type NodeDescription,
  type RootCertificates,
} from '../../../proto/index.ts'
import { hashOfSecret } from '../../../proto/user-token.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { hostDescriptionOf } from '../../../services/node/host-description.ts'
import { nodeHostName } from '../../../services/net/hostname.ts'
import { connectedState } from '../../../services/node/node.ts'
import { rootsOf } from '../ca/rotation.ts'
import type { RateLimit } from '../../../runtime/rate-limit.ts'
import { requireSupportedPeer } from '../../state/peer-release.ts'
import type { SharedWrites } from '../../state/store/shared-writes.ts'
import { returnWithinMs } from './node-health.ts'
import { remarksOf, withMessage } from './node-remarks.ts'
import { PROTOCOL, type DispatcherSession } from './session.ts'
import { withoutRestoreHold } from '../../../services/node/restore-hold.ts'

/** Certificate renewals per second during a root CA rotation. */
const RENEWALS_PER_SECOND = 10

export type SessionHello = NonNullable<
  Extract<AgentMessage, { readonly message?: 'hello' }>['hello']
>

/**
 * Returns the node description from a hello message.
 * @throws StatusError FailedPrecondition if the protocol version differs or the release is too old;
 * InvalidArgument if the description is missing
 */
export function descriptionOf(hello: SessionHello): NodeDescription {
  if (hello.protocol !== PROTOCOL)
    throw new StatusError(
      'FailedPrecondition',
      `the agent uses protocol version ${hello.protocol}, but this manager uses version ${PROTOCOL}; install the same version of Skein on both`,
    )
  if (!hello.description)
    throw new StatusError(
      'InvalidArgument',
      'the hello message does not contain a node description',
    )
  requireSupportedPeer('this node', hello.description)
  return { ...hello.description, hostname: nodeHostName(hello.description.hostname) }
}

/**
 * Rate limit for new sessions per node. It allows far more sessions than an unstable link needs,
 * but few enough that the leader can store every registration.
 */
export const SESSION_RATE_LIMIT = { times: 20, windowMs: 8_000, keys: 100_000 }

/**
 * Applies the per-node rate limit for new sessions.
 * @throws StatusError Unavailable if the limit is reached; the agent retries automatically
 */
export function admitSession(opened: RateLimit, nodeId: string): void {
  const waitMs = opened.waitMs(nodeId)
  if (waitMs > 0) {
    throw new StatusError(
      'Unavailable',
      `node ${nodeId} opened ${SESSION_RATE_LIMIT.times} sessions within ${SESSION_RATE_LIMIT.windowMs / 1_000} s and must wait ${Math.ceil(waitMs / 1_000)} s before opening another; check whether another host is using a copy of its identity`,
    )
  }
  opened.count(nodeId)
}

/**
 * Marks the node as connected and stores its description.
 * @throws StatusError NotFound if the node was removed; FailedPrecondition if it is unsupported
 */
export function register(
  registrations: SharedWrites,
  clock: Clock,
  session: DispatcherSession,
  reported: NodeDescription,
): Promise<Node> {
  return registrations.add(session.nodeId, tx => {
    const node = tx.get('node', session.nodeId)
    if (!node)
      throw new StatusError(
        'NotFound',
        `node ${session.nodeId} is not in the cluster; if it was removed, it must join the cluster again`,
      )
    // The hello has no version if the agent connected before it had read its host.
    requireSupportedPeer('this node', reported)
    const description = withHostFacts(withEngineFacts(reported, node.description), node.description)
    const { state } = connectedState(description)
    const isSame = node.status?.state === state
    const registered = withMessage(tx, {
      ...withoutRestoreHold(node),
      description,
      status: {
        ...remarksOf(node.status, { relayedBy: session.relayedBy }),
        state,
        message: '',
        address: reachableAddress(session.address, description),
        sinceMs: isSame ? (node.status?.sinceMs ?? clock.now()) : clock.now(),
        observedAtMs: clock.now(),
        unattended: false,
        fenced: false,
      },
    })
    tx.update('node', registered)
    return registered
  })
}

/**
 * If an agent's engine has not responded since the agent started, the agent reports only host
 * information. In that case the stored engine information is kept, because tasks with reservations
 * or constraints would otherwise be evicted.
 */
function withEngineFacts(
  description: NodeDescription,
  stored: NodeDescription | null,
): NodeDescription {
  if (description.engine || description.resources || !stored) return description
  const { engine, platform, resources, emulation } = stored
  return { ...description, engine, platform, resources, emulation }
}

/**
 * On a busy host, an agent can connect before it has read the host information. Without the stored
 * name, address and key, constrained tasks would be evicted and the others would be unreachable.
 */
function withHostFacts(
  description: NodeDescription,
  stored: NodeDescription | null,
): NodeDescription {
  return { ...description, ...(hostDescriptionOf(description) ?? hostDescriptionOf(stored)) }
}

/**
 * Sends a session's first messages: the welcome message, the managers' addresses and the trusted
 * root certificates.
 */
export function sendWelcome(
  session: DispatcherSession,
  about: {
    readonly cluster: Cluster | undefined
    readonly node: Node
    readonly heartbeatMs: number
    readonly managers: readonly string[]
    readonly nowMs: number
    /** Number of nodes in the cluster. */
    readonly nodes: () => number
  },
): void {
  const { cluster, node, heartbeatMs, managers, nodes } = about
  session.send({
    welcome: {
      sessionId: session.id,
      heartbeatMs,
      clusterId: cluster?.id ?? '',
      node,
      returnWithinMs: returnWithinMs(nodes()),
    },
  })
  session.send({ managers: { addresses: managers } })
  session.send({ roots: rootsFor(cluster, nodes) })
  if (cluster?.logPurges.length)
    session.send({ logPurges: { purges: cluster.logPurges, nowMs: about.nowMs } })
}

/**
 * Returns the root certificates to send to nodes. If certificates must be renewed, the renewals are
 * spread out at ten per second, the same rate as Swarm's 30 every 3 seconds.
 */
export function rootsFor(cluster: Cluster | undefined, nodes: () => number): RootCertificates {
  const renew = cluster?.rootCa?.issueNext ?? false
  return {
    pem: cluster ? rootsOf(cluster) : [],
    renew,
    renewWithinMs: renew ? Math.ceil((nodes() / RENEWALS_PER_SECOND) * 1_000) : 0,
    metricsTokenHash: cluster?.metricsToken ? hashOfSecret(cluster.metricsToken) : new Uint8Array(),
  }
}

/**
 * Returns the address to show for a node. A manager behind NAT connects to itself over loopback, so
 * its advertised address is used instead.
 */
function reachableAddress(source: string, { apiAddress }: NodeDescription): string {
  const isLoopback = (address: string): boolean => /^(?:\[?::ffff:)?127\.|^\[?::1\]?:/.test(address)
  return isLoopback(source) && apiAddress !== '' && !isLoopback(apiAddress) ? apiAddress : source
}

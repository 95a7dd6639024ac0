// Decides whether a joining host becomes a new node or takes over the ID of an existing node.
// Volumes, host paths, labels and containers all refer to the node ID, so taking over the ID
// transfers them too.
import { X509Certificate } from 'node:crypto'
import {
  type CertificateIdentity,
  identityOf,
  verifyNodeCertificate,
} from '../../../proto/certificate.ts'
import { nodeTokenSecret, provenCertificate } from '../../../proto/former-node.ts'
import {
  type Cluster,
  type IssueCertificateRequest,
  type Node,
  NodeRole,
  NodeState,
} from '../../../proto/index.ts'
import { sameSecret } from '../../../proto/join-token.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nodeHostName } from '../../../services/net/hostname.ts'
import { takeoverCommands } from '../../../services/node/node.ts'
import { requireDataOfNode } from '../../../services/data/takeover.ts'
import { roleName } from '../../../services/kinds/enum-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { requestDigest } from './expired.ts'
import { rootsOf } from './rotation.ts'
import { roleOfSecret } from './token.ts'
import { hasNewerWork, needsRestoreCheck } from '../restore-hold.ts'

/**
 * How long a node must have been without a session before a joining host can take over its ID. The
 * wait protects against cloned hosts: if a clone has displaced the original host's session, the
 * original's agent reconnects within a second of the clone leaving.
 */
const QUIET_MS = 2_000

export interface NodeConnectivity {
  readonly nowMs: number
  /** Time since the node's last session with this leader ended; 0 while the node is connected. */
  readonly absentForMs: (nodeId: string) => number
}

export interface JoinAdmission {
  /** The role is determined only by the join token, never by the former node's role. */
  readonly role: NodeRole
  /**
   * The existing node whose identity the host resumes. Undefined if the host joins as a new node.
   */
  readonly former?: Node
  /**
   * Tells the user why the host did not rejoin as an existing node, even though it may previously
   * have been that node.
   */
  readonly notice: string
}

/**
 * @throws StatusError PermissionDenied if the token secret is invalid; FailedPrecondition if the
 * host must rejoin as a specific node but cannot; Aborted with reason `not-down` if the node that
 * the host previously joined as is not yet marked down
 */
export function admit(
  tx: ReadTx,
  claim: IssueCertificateRequest,
  presence: NodeConnectivity,
): JoinAdmission {
  const cluster = tx.cluster()
  const role = cluster.rootCa ? roleOfSecret(cluster.rootCa, claim.tokenSecret) : undefined
  if (role === undefined) return admitByNodeToken(tx, claim, presence)
  const asNew = (node: Node, reason: string): JoinAdmission => {
    if (needsRestoreCheck(node)) requireNoNewerWork(tx, claim)
    return {
      role,
      notice: `This host joined as a new node, without the volumes, labels and containers of node ${nameOf(node)}: ${reason}. If this host is that node, ${takeoverCommands(node.id, roleName(role))}.`,
    }
  }
  const presented = presentedIdentity(cluster, claim, presence.nowMs)
  if (claim.rejoin && presented?.clusterId !== cluster.id) {
    throw new StatusError(
      'FailedPrecondition',
      'the join token belongs to a different cluster than this node; run "skein swarm leave --force", then join without --rejoin',
    )
  }
  if (presented?.clusterId !== cluster.id) {
    const namesake = downNodeWithHostname(tx, claim.hostname)
    if (!namesake) return { role, notice: '' }
    return asNew(namesake, "the hostname matches, but this host does not have that node's key")
  }
  const node = tx.get('node', presented.nodeId)
  if (!node) {
    if (cluster.restores.length > 0) requireNoNewerWork(tx, claim)
    const notice = `This host joined as a new node: node ${presented.nodeId} was removed, or is newer than the backup from which the cluster was restored.`
    return { role, notice }
  }
  if (!presented.isTrusted) return asNew(node, 'its certificate is not valid in this cluster')
  const isRepeated = node.certificateRequest === requestDigest(claim.csrPem)
  if (!isRepeated && presented.expiresAtMs < node.certificateExpiresAtMs)
    return asNew(
      node,
      'that node has since been issued a newer certificate than the one on this host',
    )
  if (!isUp(node, presence)) return { role, former: node, notice: '' }
  if (claim.rejoin) throw stillUpError(node)
  return {
    role,
    notice: `This host joined as a new node because its former node ${nameOf(node)} is running on another host.`,
  }
}

/** A host that rejoins without leaving still runs containers, which a restored cluster may stop. */
function requireNoNewerWork(tx: ReadTx, { rejoin, work }: IssueCertificateRequest): void {
  if (rejoin && hasNewerWork(tx, work))
    throw new StatusError(
      'FailedPrecondition',
      'this node was removed, or the restored backup lacks it or its certificate, so it cannot rejoin with its containers; when you no longer need them, remove them with "skein swarm leave --force", then join without --rejoin',
    )
}

function admitByNodeToken(
  tx: ReadTx,
  claim: IssueCertificateRequest,
  presence: NodeConnectivity,
): JoinAdmission {
  const { tokenSecret, volumes } = claim
  const { rootCa } = tx.cluster()
  for (const node of tx.list('node')) {
    for (const role of [NodeRole.WORKER, NodeRole.MANAGER]) {
      if (!rootCa?.managerSecret) break
      if (!sameSecret(tokenSecret, nodeTokenSecret(rootCa, roleName(role), node))) continue
      if (isUp(node, presence)) throw stillUpError(node)
      requireDataOfNode(tx.list('volume'), node.id, volumes?.names)
      return { role, former: node, notice: '' }
    }
  }
  throw new StatusError(
    'PermissionDenied',
    'the join token was rejected: it has been rotated or belongs to a different cluster; to get the current token, run this on a manager: skein swarm join-token worker',
  )
}

/**
 * Returns the node identity for which the joining host has proved possession of the private key.
 * The node's certificate may have expired.
 */
function presentedIdentity(
  cluster: Cluster,
  { former, csrPem }: IssueCertificateRequest,
  nowMs: number,
): (CertificateIdentity & { readonly isTrusted: boolean }) | undefined {
  const certificate = former ? provenCertificate(former, csrPem) : undefined
  const identity = certificate && identityOf(certificate)
  if (!certificate || !identity) return undefined
  const roots = rootsOf(cluster).map(pem => new X509Certificate(pem))
  const verdict = verifyNodeCertificate(certificate, roots, cluster.id, nowMs)
  return { ...identity, isTrusted: verdict.ok || verdict.expired !== undefined }
}

/** @throws StatusError Aborted if it is not yet certain whether the node is up or down */
function isUp(node: Node, { nowMs, absentForMs }: NodeConnectivity): boolean {
  const absentMs = absentForMs(node.id)
  const isDown = node.status?.state === NodeState.DOWN
  if (isDown && absentMs >= QUIET_MS) return false
  // The session of a node that has just left may still be closing.
  const isLeaving = isDown && nowMs - (node.status?.sinceMs ?? 0) < QUIET_MS
  if (absentMs === 0 && !isLeaving) return true
  throw new StatusError(
    'Aborted',
    `this host was previously node ${nameOf(node)}, which is not marked as down yet; join again once "skein node ls" shows it as down`,
    { reason: 'not-down' },
  )
}

function stillUpError(node: Node): StatusError {
  return new StatusError(
    'FailedPrecondition',
    `node ${nameOf(node)} is up and connected to the managers; a host can take over only a node that is down`,
  )
}

/** Returns the node with this hostname that went down most recently, among those that are down. */
function downNodeWithHostname(tx: ReadTx, hostname: string): Node | undefined {
  if (hostname === '') return undefined
  const name = nodeHostName(hostname)
  return tx
    .list('node')
    .filter(node => node.description?.hostname === name && node.status?.state === NodeState.DOWN)
    .toSorted((a, b) => (a.status?.observedAtMs ?? 0) - (b.status?.observedAtMs ?? 0))
    .at(-1)
}

const nameOf = ({ id, description }: Node): string =>
  description?.hostname ? `${description.hostname} (${id})` : id

// The CA service. It runs on the leader; followers forward calls (daemon/api/rpc/leader-proxy.ts).
import type { Counter, Registry } from 'prom-client'
import { roleName } from '../../../services/kinds/enum-names.ts'
import { make } from '../../../proto/codec.ts'
import {
  type Cluster,
  type IssueCertificateRequest,
  type IssueCertificateResponse,
  type Node,
  NodeAvailability,
  NodeRole,
  NodeState,
  v1,
} from '../../../proto/index.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { newId } from '../../../runtime/random.ts'
import { requireLogReader, requireSupportedJoin } from '../../state/peer-release.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { RateLimit } from '../../../runtime/rate-limit.ts'
import { instruments } from '../../../runtime/instruments.ts'
import { authorityOf, certify, type CertifyDeps } from './authority.ts'
import { authenticateExpiredCertificate, requestDigest } from './expired.ts'
import type { IssuedCertificate } from './issue.ts'
import { checkJoiningNetwork } from './joining-network.ts'
import { checkJoiningTunnel, type TunnelChecks } from './joining-tunnel.ts'
import { type JoinAdmission, type NodeConnectivity, admit } from './returning.ts'
import { rootsOf } from './rotation.ts'
import { asSurvivor, withoutRestoreHold } from '../../../services/node/restore-hold.ts'
import { requireNoRestoreHold } from '../restore-hold.ts'

/** Rate limit for invalid join tokens from a single address. */
const INVALID_TOKEN_LIMIT = { times: 10, windowMs: 60_000, keys: 1_000 }
/** Error details that tell the joining host to retry its request. */
const NOT_DOWN = { reason: 'not-down' } as const

export interface CaDeps extends CertifyDeps {
  readonly store: Store
  readonly log: Log
  readonly registry: Registry
  /** If omitted, every node is treated as never having connected. */
  readonly absentForMs?: NodeConnectivity['absentForMs']
  /** If omitted, the tunnel to a joining host is not checked. */
  readonly tunnelChecks?: TunnelChecks | undefined
}

export function caHandlers(deps: CaDeps): HandlersOf<'CA'> {
  const invalidTokens = new RateLimit(deps.clock, INVALID_TOKEN_LIMIT)
  const { counter } = instruments(deps.registry)
  const metrics: CaMetrics = {
    issued: counter(
      'skein_ca_certificates_issued_total',
      'Node certificate requests by role and result',
      ['role', 'result'],
    ),
    joins: counter('skein_ca_join_attempts_total', 'Join attempts by role and result', [
      'role',
      'result',
    ]),
  }

  return {
    async getRootCertificate(_request, caller) {
      const certificatePem = deps.store.view(tx => tx.cluster().rootCa?.certificatePem ?? '')
      return { certificatePem, callerAddress: hostOf(caller.address).replace(/^::ffff:/, '') }
    },

    async issueCertificate(request, caller) {
      if (request.tokenSecret === '') return renew(deps, metrics, request, caller)
      const host = hostOf(caller.address)
      const waitMs = invalidTokens.waitMs(host)
      if (waitMs > 0) {
        throw new StatusError(
          'ResourceExhausted',
          `too many invalid join tokens from ${host}; try again in ${Math.ceil(waitMs / 1000)} s`,
        )
      }
      try {
        return await join(deps, metrics, request, caller)
      } catch (thrown) {
        if (hasCode(thrown, 'PermissionDenied')) {
          invalidTokens.count(host)
          metrics.joins.inc({ role: 'unknown', result: 'bad_token' })
          deps.log.warn('rejected an invalid join token', { address: caller.address })
        }
        throw thrown
      }
    },
  }
}

/**
 * Admits a host as a new node or under its former node ID. The token secret determines the role.
 */
async function join(
  deps: CaDeps,
  metrics: CaMetrics,
  request: IssueCertificateRequest,
  caller: Caller,
): Promise<IssueCertificateResponse> {
  const { store } = deps
  const { cluster, role, former, notice } = store.view(tx => admitJoin(deps, tx, request))
  if (former && request.rejoin) await requireNoRestoreHold(store, former.id, request.work)
  const warnings = [...store.view(tx => checkJoiningNetwork(tx, request.network, former?.id))]
  warnings.push(...(await checkJoiningTunnel(store, deps.tunnelChecks, request.network)))
  const kept = keptAvailability(former, request)
  if (kept)
    warnings.push(
      `this node is still ${kept === NodeAvailability.DRAIN ? 'drained' : 'paused'}; to start tasks on it, run on a manager: skein node update --availability active ${former?.id}`,
    )
  if (former?.manager) return demoteFormerManager(store, former)
  const nodeId = former?.id ?? newId(deps.random)
  const issued = await issue(deps, metrics, cluster, { csrPem: request.csrPem, nodeId, role })
  const nowMs = deps.clock.now()
  const { logFormat, availability } = request
  const node = make(v1.Node, {
    id: nodeId,
    spec: { annotations: {}, role, availability },
    description: { logFormat },
    status: {
      state: NodeState.UNKNOWN,
      message: 'certificate issued; waiting for the node to connect',
      address: hostOf(caller.address),
      sinceMs: nowMs,
      observedAtMs: nowMs,
    },
    role,
    certificateExpiresAtMs: issued.expiresAtMs,
  })
  await store.update(
    tx => {
      // Check again, because the token may have been rotated or another host may have taken over
      // the node ID while the certificate was being issued.
      const latest = admitJoin(deps, tx, request).former
      if (latest?.id !== former?.id || latest?.manager)
        throw new StatusError(
          'Aborted',
          "this host's former node changed during the join; try joining again",
          NOT_DOWN,
        )
      if (latest)
        tx.update('node', returnedNode(asSurvivor(withoutRestoreHold(latest)), node, request), {
          spec: true,
        })
      else tx.create('node', node)
    },
    { author: nodeId },
  )
  const returned = former !== undefined
  metrics.joins.inc({ role: roleName(role), result: 'accepted' })
  const { address } = caller
  deps.log.info('node joined', { nodeId, role: roleName(role), address, returned })
  const response = { ...issueResponse(cluster, nodeId, role, issued), returned, notice, warnings }
  const leaderAddress = caller.forwardedFrom === undefined ? undefined : store.view(leaderAddressOf)
  return leaderAddress ? { ...response, leaderAddress } : response
}

function leaderAddressOf(tx: ReadTx): string | undefined {
  return tx.list('node').find(node => node.manager?.leader)?.manager?.address
}

/**
 * Returns the existing node object of a rejoining host, updated for its new certificate. The node
 * stays down until its agent registers.
 */
function returnedNode(former: Node, joined: Node, request: IssueCertificateRequest): Node {
  const { role, certificateExpiresAtMs } = joined
  return {
    ...former,
    spec: former.spec && {
      ...former.spec,
      role,
      availability: keptAvailability(former, request) || request.availability,
    },
    description: former.description && { ...former.description, logFormat: request.logFormat },
    role,
    certificateExpiresAtMs,
    certificateRequest: requestDigest(request.csrPem),
  }
}

/** A rejoining node stays drained or paused, unless the join specifies an availability. */
function keptAvailability(
  former: Node | undefined,
  request: IssueCertificateRequest,
): NodeAvailability | undefined {
  const isSpecified = request.activates || request.availability !== NodeAvailability.ACTIVE
  return isSpecified ? undefined : former?.spec?.availability
}

/**
 * Demotes a former manager that left without informing the other managers. Its Raft member no
 * longer exists, and the role loop must remove that member from the group before the node can
 * rejoin it.
 */
async function demoteFormerManager(store: Store, { id }: Node): Promise<never> {
  await store.update(
    tx => {
      const node = tx.get('node', id)
      if (node?.spec?.role !== NodeRole.MANAGER) return
      tx.update('node', { ...node, spec: { ...node.spec, role: NodeRole.WORKER } }, { spec: true })
    },
    { author: id },
  )
  throw new StatusError(
    'Aborted',
    `this host was previously node ${id}, which is still a member of the Raft group; check "skein manager status" and join again`,
    NOT_DOWN,
  )
}

/** @throws StatusError any error from admit(), or FailedPrecondition for an unsupported peer */
function admitJoin(
  { clock, absentForMs = () => Infinity }: CaDeps,
  tx: ReadTx,
  request: IssueCertificateRequest,
): JoinAdmission & { readonly cluster: Cluster } {
  const cluster = tx.cluster()
  const admission = admit(tx, request, { nowMs: clock.now(), absentForMs })
  requireSupportedJoin(request)
  if (admission.role === NodeRole.MANAGER)
    requireLogReader(cluster, request.logFormat, {
      name: 'this host',
      remedy: 'join again, or join as a worker: skein swarm join-token worker',
    })
  return { ...admission, cluster }
}

/**
 * Renews a node's certificate with the role in its current spec. This is how promotion and demotion
 * take effect.
 */
async function renew(
  deps: CaDeps,
  metrics: CaMetrics,
  request: IssueCertificateRequest,
  caller: Caller,
): Promise<IssueCertificateResponse> {
  const { csrPem } = request
  const isKnown = caller.role === 'manager' || caller.role === 'worker'
  const { nodeId, cluster, role } = deps.store.view(tx => {
    const id = isKnown
      ? caller.nodeId
      : authenticateExpiredCertificate(tx, request, deps.clock.now())
    return { nodeId: id, cluster: tx.cluster(), role: renewedRole(tx, id) }
  })
  const issued = await issue(deps, metrics, cluster, { csrPem, nodeId, role })
  await deps.store.update(
    tx => {
      if (renewedRole(tx, nodeId) !== role) {
        throw new StatusError(
          'Aborted',
          `the role of node ${nodeId} changed while its certificate was being renewed; retry the renewal`,
        )
      }
      const node = tx.get('node', nodeId)
      if (node) {
        const certificateExpiresAtMs = issued.expiresAtMs
        const certificateRequest = requestDigest(csrPem)
        tx.update('node', { ...node, role, certificateExpiresAtMs, certificateRequest })
      }
    },
    { author: nodeId },
  )
  deps.log.info('renewed node certificate', { nodeId, role: roleName(role) })
  return issueResponse(cluster, nodeId, role, issued)
}

function renewedRole(tx: ReadTx, nodeId: string): NodeRole {
  const node = tx.get('node', nodeId)
  if (!node?.spec || tx.cluster().revoked.some(entry => entry.nodeId === nodeId)) {
    throw new StatusError(
      'PermissionDenied',
      `node ${nodeId} was removed from the cluster; run "skein swarm leave --force", then join the cluster again`,
    )
  }
  return node.spec.role
}

async function issue(
  deps: CaDeps,
  metrics: CaMetrics,
  cluster: Cluster,
  request: { csrPem: string; nodeId: string; role: NodeRole },
): Promise<IssuedCertificate> {
  const role = roleName(request.role)
  try {
    const issued = await certify(deps, authorityOf(cluster), { ...request, role })
    metrics.issued.inc({ role, result: 'ok' })
    await recordError(deps, '')
    return issued
  } catch (thrown) {
    metrics.issued.inc({ role, result: 'refused' })
    // An invalid request affects only the caller, but a missing signer affects the whole cluster,
    // so that error is recorded.
    if (hasCode(thrown, 'FailedPrecondition')) await recordError(deps, messageOf(thrown))
    throw thrown
  }
}

/**
 * Records in the cluster object why certificates cannot be issued. An empty string clears the
 * error.
 */
async function recordError({ store, log }: CaDeps, caError: string): Promise<void> {
  if (store.view(tx => tx.cluster().caError) === caError) return
  try {
    await store.update(tx => tx.update('cluster', { ...tx.cluster(), caError }), { author: 'ca' })
  } catch (error) {
    log.warn('failed to record the CA status', { error: messageOf(error), caError })
  }
}

function issueResponse(
  cluster: Cluster,
  nodeId: string,
  role: NodeRole,
  issued: IssuedCertificate,
): IssueCertificateResponse {
  return make(v1.IssueCertificateResponse, {
    nodeId,
    certificatePem: issued.certificatePem,
    rootPem: rootsOf(cluster),
    role,
    clusterId: cluster.id,
  })
}

/** Removes the port: "10.0.0.1:4711" → "10.0.0.1", "[::1]:4711" → "::1". */
function hostOf(address: string): string {
  const colon = address.lastIndexOf(':')
  const host = colon < 0 || address.endsWith(']') ? address : address.slice(0, colon)
  return host.replace(/^\[|\]$/g, '')
}

interface CaMetrics {
  readonly issued: Counter<'role' | 'result'>
  readonly joins: Counter<'role' | 'result'>
}

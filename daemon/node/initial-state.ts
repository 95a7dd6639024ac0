// Creates the initial state of a new cluster: a CA, the first manager's identity, and the cluster
// and node objects.
import { createKey, identityFrom, type Identity } from '../../agent/identity/identity.ts'
import { certificateRequest } from '../../proto/csr.ts'
import { certify, type Authority, type CertifyDeps } from '../../manager/nodes/ca/authority.ts'
import { createRootCa, rootCaOf } from '../../manager/nodes/ca/root.ts'
import { rootsOf } from '../../manager/nodes/ca/rotation.ts'
import { joinTokens } from '../../manager/nodes/ca/token.ts'
import { validateExternalCa } from '../../manager/api/cluster/external-cas.ts'
import { make } from '../../proto/codec.ts'
import {
  NodeRole,
  NodeState,
  Reachability,
  v1,
  type Cluster,
  type ExternalCa,
  type Node,
  type RootCa,
  type InitRequest,
} from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { StatusError } from '../../runtime/errors.ts'

/** The CA of a new cluster, and the identity of its first manager. */
export interface InitialAuthority {
  readonly rootCa: RootCa
  readonly externalCas: readonly ExternalCa[]
  readonly identity: Identity
  readonly workerToken: string
}

const TASK_HISTORY_LIMIT = 5
const CERTIFICATE_VALIDITY_MS = 90 * 24 * 3_600_000

/**
 * Creates the CA for a new cluster and issues a certificate for its first manager. If external CAs
 * are configured, their root certificate is used and the cluster never holds the root key.
 * Otherwise a new root is generated.
 * @throws StatusError InvalidArgument if an external CA is invalid, FailedPrecondition if no
 * external CA signs the request
 */
export async function createAuthority(
  deps: CertifyDeps,
  init: { readonly clusterId: string; readonly nodeId: string; readonly request: InitRequest },
): Promise<InitialAuthority> {
  const { clusterId, nodeId, request } = init
  const { clock, random } = deps
  const nowMs = clock.now()
  const externalCas = initialExternalCas(request, nowMs)
  const certificatePem = externalCas[0]?.rootPem
  const rootCa =
    certificatePem === undefined
      ? await createRootCa({ clusterId, nowMs, random })
      : rootCaOf({ certificatePem, keyPem: '' }, random)
  const validityMs = request.certificateValidityMs
  const authority = { clusterId, rootCa, externalCas, validityMs }
  const identity = await certifyManager(deps, authority, nodeId)
  return { rootCa, externalCas, identity, workerToken: joinTokens(rootCa).worker }
}

function initialExternalCas({ externalCas }: InitRequest, nowMs: number): readonly ExternalCa[] {
  const checked = externalCas.map(ca => {
    if (ca.rootPem !== '') return validateExternalCa(ca, '', nowMs)
    throw new StatusError(
      'InvalidArgument',
      `external CA: ${ca.url}: a root certificate is required for a new cluster; specify it with cacert=FILE`,
    )
  })
  const other = checked.find(({ rootPem }) => rootPem !== checked[0]?.rootPem)
  if (other) {
    throw new StatusError(
      'InvalidArgument',
      `external CA: ${other.url}: cacert differs from that of ${checked[0]?.url}; all external CAs of a new cluster must use the same root certificate`,
    )
  }
  return checked
}

/**
 * Generates a key for this node and has the cluster's CA issue a manager certificate for it.
 * @throws StatusError in the same cases as certify()
 */
export async function certifyManager(
  deps: CertifyDeps,
  authority: Authority,
  nodeId: string,
): Promise<Identity> {
  const keyPem = await createKey()
  const csrPem = certificateRequest(keyPem)
  const { certificatePem } = await certify(deps, authority, { nodeId, role: 'manager', csrPem })
  return identityFrom({ keyPem, certificatePem, rootPems: rootsOf(authority) })
}

/** The inputs from which a cluster's initial objects are created. */
export interface ClusterInitParams {
  readonly clusterId: string
  readonly nodeId: string
  readonly raftId: number
  /** Address (host:port) of the first manager. */
  readonly address: string
  readonly rootCa: RootCa
  /** The external CAs. Default: none. */
  readonly externalCas?: readonly ExternalCa[]
  /** Expiry time of the first manager's certificate, in Unix milliseconds. */
  readonly certificateExpiresAtMs: number
  readonly request: InitRequest
  /** The cluster's unlock key. Set only if autolock is enabled. */
  readonly unlockKey?: Uint8Array
  readonly nowMs: number
  /** The Skein version. */
  readonly release: string
}

/**
 * Creates the initial objects of a cluster: the cluster object and the first manager's node object.
 */
export function initialObjects(params: ClusterInitParams): { cluster: Cluster; node: Node } {
  const { clusterId, nodeId, raftId, address, rootCa, externalCas, request, unlockKey, nowMs } =
    params
  const cluster = make(v1.Cluster, {
    id: clusterId,
    spec: {
      annotations: { name: request.clusterName || 'default' },
      taskHistoryLimit: request.taskHistoryLimit || TASK_HISTORY_LIMIT,
      certificateValidityMs: request.certificateValidityMs || CERTIFICATE_VALIDITY_MS,
      heartbeatMs: request.heartbeatMs,
      // An empty list or a value of 0 makes the allocator use its default.
      defaultAddressPools: request.defaultAddressPools,
      defaultSubnetSize: request.defaultSubnetSize,
      autolock: request.autolock,
      encryptNetworks: request.unencrypted !== true,
      raft: request.raft,
      forceRotate: request.forceRotate,
      dataPathPort: request.dataPathPort,
      externalCas: externalCas ?? [],
    },
    rootCa,
    ...(unlockKey && { unlockKey }),
    logFormat: LOG_FORMAT,
    logRelease: params.release,
  })
  const { availability } = request
  const { certificateExpiresAtMs } = params
  const node = managerNode(
    { nodeId, raftId, address, availability, certificateExpiresAtMs, nowMs },
    'the node has not connected since the cluster was initialized',
  )
  return { cluster, node }
}

/**
 * Creates the node object for a cluster's only manager, before its agent has reported a node
 * description.
 */
export function managerNode(
  facts: Pick<
    ClusterInitParams,
    'nodeId' | 'raftId' | 'address' | 'certificateExpiresAtMs' | 'nowMs'
  > & {
    readonly availability: InitRequest['availability']
  },
  message: string,
): Node {
  const { nodeId, raftId, address, availability, certificateExpiresAtMs, nowMs } = facts
  return make(v1.Node, {
    id: nodeId,
    spec: { annotations: {}, role: NodeRole.MANAGER, availability },
    description: {},
    status: { state: NodeState.UNKNOWN, message, sinceMs: nowMs, observedAtMs: nowMs },
    role: NodeRole.MANAGER,
    certificateExpiresAtMs,
    manager: { raftId, address, leader: true, reachability: Reachability.REACHABLE },
  })
}

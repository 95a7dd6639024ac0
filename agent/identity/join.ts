// A joining node fetches the cluster's root certificate over an unverified connection, and trusts
// the certificate only if its digest matches the digest in the join token. The node then sends the
// token's secret only to a server that it has verified against that root certificate.
import type { KeyObject } from 'node:crypto'
import { type ReturnKey, proveFormerNode } from '../../proto/former-node.ts'
import type {
  GetRootCertificateResponse,
  JoiningNetwork,
  NodeAvailability,
  NodeWork,
} from '../../proto/index.ts'
import { parseRoot, parseToken, rootDigest, type JoinToken } from '../../proto/join-token.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { hasCode, StatusError } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { createParsedKey, identityFrom, type Identity } from './identity.ts'
import { certificateRequest } from '../../proto/csr.ts'
import { JoinConnection } from './join-connection.ts'
import { isUnreachable } from './renewal.ts'

const TIMEOUT_MS = 10_000
/** How long a rejoining host waits for the managers to mark its old node entry as down. */
const RETURN_LIMIT_MS = 45_000
const RETURN_PAUSE_MS = 250
/** Descriptions of the socket error codes that grpc-js embeds in its connection errors. */
const SOCKET_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'network is unreachable',
  ETIMEDOUT: 'connection timed out',
}

export interface JoinOptions {
  /** Manager addresses in host:port form, which are tried in order. */
  readonly addresses: readonly string[]
  readonly token: string
  readonly availability: NodeAvailability
  /** See JoinRequest.activates. */
  readonly activates?: boolean
  readonly log: Log
  /** The host's network, which the managers check for conflicts with the cluster. */
  readonly network?: JoiningNetwork | undefined
  /**
   * Called when a manager of the cluster responds, before the cluster is changed. Throw to cancel.
   * @param seenAs this host's IP address as the manager sees it
   */
  readonly onReached?: (manager: string, seenAs: string) => Promise<void>
  /** Timeout for each of the two calls to a manager. Defaults to 10 s. */
  readonly timeoutMs?: number
  /**
   * Information that lets the managers match this host to an existing node. If omitted, the host
   * joins as a new node.
   */
  readonly host?: {
    readonly clock: Clock
    readonly hostname: string
    readonly former: ReturnKey | undefined
    /**
     * True if the node is still a member of a cluster, so it must not join a different cluster or
     * be registered as a second node.
     */
    readonly rejoin: boolean
    readonly work?: NodeWork | undefined
    /** Names of the engine's volumes, if they are known. */
    readonly volumes?: readonly string[] | undefined
  }
}

export interface JoinResult {
  /** The new identity, which has not been saved to disk yet. */
  readonly identity: Identity
  /** Address of the manager that responded. */
  readonly address: string
  /** Address at which to open the first session. */
  readonly leader: string
  /** Whether the host rejoined as an existing node. */
  readonly returned: boolean
  /** Explains to the user why the host did not rejoin as an existing node. */
  readonly notice: string
  readonly warnings: readonly string[]
}

interface RequestedKey {
  readonly key: KeyObject
  readonly keyPem: string
  readonly csrPem: string
}

/**
 * Creates a key and requests a certificate for it from the cluster that issued the join token.
 * @throws StatusError InvalidArgument (malformed join token or wrong port), PermissionDenied (wrong
 * cluster, or the secret was rejected), Unavailable (no manager responded)
 */
export async function joinCluster(options: JoinOptions): Promise<JoinResult> {
  const token = parseToken(options.token)
  const created = await createParsedKey()
  // Send the same CSR to every manager, so that the cluster recognises a retry after a lost
  // response.
  const key = { ...created, csrPem: certificateRequest(created.key) }
  const failures: string[] = []
  let cause: StatusError | undefined
  for (const address of options.addresses) {
    try {
      return await repeatUntilDown(options.host?.clock, () => joinAt(address, token, key, options))
    } catch (thrown) {
      if (!(thrown instanceof StatusError)) throw thrown
      options.log.warn('failed to join through manager', { address, error: thrown.message })
      if (!isUnreachable(thrown)) throw thrown
      failures.push(`${address}: ${connectionProblem(thrown, options.timeoutMs ?? TIMEOUT_MS)}`)
      cause = thrown
    }
  }
  const tried = failures.join('; ') || 'no address given'
  throw new StatusError('Unavailable', `cannot reach a manager (${tried})`, { cause })
}

function connectionProblem({ code, message }: StatusError, timeoutMs: number): string {
  if (code === 'DeadlineExceeded') return `no response within ${timeoutMs / 1_000} s`
  const [socketError = ''] = /\bE[A-Z]{6,}\b/.exec(message) ?? []
  return SOCKET_ERRORS[socketError] ?? message
}

async function repeatUntilDown(
  clock: Clock | undefined,
  attempt: () => Promise<JoinResult>,
): Promise<JoinResult> {
  if (!clock) return attempt()
  const untilMs = clock.monotonic() + RETURN_LIMIT_MS
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      const isEarly = error instanceof StatusError && error.reason === 'not-down'
      if (!isEarly || clock.monotonic() > untilMs) throw error
    }
    await sleep(clock, RETURN_PAUSE_MS)
  }
}

async function joinAt(
  address: string,
  token: JoinToken,
  key: RequestedKey,
  options: JoinOptions,
): Promise<JoinResult> {
  const connection = new JoinConnection(address, options.timeoutMs ?? TIMEOUT_MS)
  return joinOver(connection, token, key, options).finally(() => connection.close())
}

async function joinOver(
  connection: JoinConnection,
  token: JoinToken,
  { key, keyPem, csrPem }: RequestedKey,
  options: JoinOptions,
): Promise<JoinResult> {
  const { address } = connection
  const { certificatePem: rootPem, callerAddress } = await fetchRoot(connection)
  const root = parseRoot(rootPem)
  const digest = rootDigest(root)
  if (digest !== token.digest) {
    throw new StatusError(
      'PermissionDenied',
      `the manager at ${address} does not belong to the cluster that issued this join token (its root CA digest is ${digest}, but the token expects ` +
        `${token.digest}); the token's secret was not sent. Check the address, or get a new token: skein swarm join-token worker`,
    )
  }
  await options.onReached?.(address, callerAddress)
  const { hostname = '', former, rejoin = false, volumes, work } = options.host ?? {}
  const request = {
    csrPem,
    hostname,
    rejoin,
    ...(work && { work }),
    volumes: volumes ? { names: [...volumes] } : null,
    former: former ? proveFormerNode(former, csrPem) : null,
    tokenSecret: token.secret,
    availability: options.availability,
    ...(options.activates && { activates: true }),
    logFormat: LOG_FORMAT,
    keepsRestores: true,
    network: options.network ?? null,
  }
  const response = await connection.verified(root).issueCertificate(request)
  const rootPems = response.rootPem.length > 0 ? response.rootPem : [rootPem]
  const { certificatePem, leaderAddress, returned, notice, warnings } = response
  const parsed = { key, roots: new Map([[rootPem, root]]) }
  const identity = identityFrom({ keyPem, certificatePem, rootPems }, parsed)
  return { identity, address, leader: leaderAddress ?? address, returned, notice, warnings }
}

/**
 * Fetches a manager's root certificate over an unverified connection. The caller must compare the
 * certificate's digest with the digest in the join token.
 */
async function fetchRoot(connection: JoinConnection): Promise<GetRootCertificateResponse> {
  const { address, unverified } = connection
  try {
    return await unverified.getRootCertificate({})
  } catch (cause) {
    // Managers allow anyone to call this method, so these error codes mean that the server at this
    // address is not a manager.
    if (!hasCode(cause, 'Unimplemented', 'Unauthenticated', 'PermissionDenied')) throw cause
    throw new StatusError(
      'InvalidArgument',
      `the server at ${address} does not accept join requests; use a manager's cluster port (2377 by default), not its port for the console and remote clients (2443 by default)`,
      { cause },
    )
  }
}

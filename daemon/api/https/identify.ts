// Authenticates the user who sent a request, by client certificate, token or session.
import type { IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import { type Principal, principalOf } from '../../../manager/access/principal.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import { USER_UNIT } from '../../../proto/certificate.ts'
import { CredentialKind } from '../../../proto/index.ts'
import { parseUserToken } from '../../../proto/user-token.ts'
import type { Caller, UserClaim } from '../../../proto/service.ts'
import { joinAddress, peerAddress, splitAddress } from '../../../runtime/address.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { SESSION_HEADER, SESSION_PROTOCOL } from '../../../services/permissions/console-session.ts'
import { isFrom, originsOf } from '../../../services/net/origin.ts'
import type { AnyCall } from '../rpc/peer.ts'
import { loginCookieOf } from './login-cookie.ts'
import type { NewCredentials } from './new-credentials.ts'
import type { SessionTickets } from './session-tickets.ts'
import { type CredentialProof, type ProofOrigin, proves } from './proof.ts'
import type { RejectedCredentials } from './rejected-credentials.ts'

const BEARER = /^Bearer +(\S+)$/i

export interface IdentifyDeps {
  readonly store: () => Store
  readonly clock: Clock
  readonly nodeId: () => string
  readonly passes: SessionTickets
  readonly newCredentials: NewCredentials
  readonly rejected: RejectedCredentials
  /** Records that a credential was used. */
  readonly used: (principal: Principal, from: string) => void
}

/**
 * Authenticates an HTTP request. Returns undefined if the request has no usable credential.
 * @param via the kind of client. A session is accepted only for the console.
 * @throws StatusError Unauthenticated if the credential is invalid, has expired, or is used from a
 * network that it does not allow
 */
export async function identify(
  request: IncomingMessage,
  via: UserClaim['via'],
  deps: IdentifyDeps,
): Promise<Caller | undefined> {
  const { remoteAddress = '', remotePort = 0 } = request.socket
  const origin = originOf(remoteAddress, remotePort, via)
  const certificate = certificateOf(request)
  const proof = certificate?.isVerified ? certificate : tokenOf(request, via, deps)
  if (proof) {
    await deps.newCredentials.replicated(proof.id)
    return callerOf(proof, origin, deps)
  }
  // An expired certificate fails TLS verification. Record the attempt in the audit log.
  if (certificate)
    deps.rejected.record(certificate, origin, 'the certificate is expired or invalid')
  return undefined
}

/**
 * Authenticates a gRPC call from the CLI.
 * @throws StatusError Unauthenticated in the same cases as identify(), and if the call has no token
 */
export function identifyCall(call: AnyCall, deps: IdentifyDeps): Caller {
  const { host, port } = splitAddress(peerAddress(call.getPeer()))
  return callerOf(callProofOf(call), originOf(host, port, 'cli'), deps)
}

export function callProofOf(call: AnyCall): CredentialProof {
  const [header = ''] = call.metadata.get('authorization')
  const [, token = ''] = BEARER.exec(String(header)) ?? []
  return proofOf(token, CredentialKind.TOKEN)
}

function originOf(address: string, port: number, via: UserClaim['via']): ProofOrigin {
  return { host: address.replace(/^::ffff:(?=\d+\.)/i, ''), port, via }
}

function callerOf(proof: CredentialProof, origin: ProofOrigin, deps: IdentifyDeps): Caller {
  const { host, port, via } = origin
  try {
    const principal = verifiedUser(proof, host, deps)
    deps.used(principal, host)
    return {
      nodeId: deps.nodeId(),
      role: 'person',
      address: joinAddress(host, port),
      person: { credentialId: proof.id, name: principal.name, via },
    }
  } catch (error) {
    if (hasCode(error, 'Unauthenticated')) deps.rejected.record(proof, origin, error.message)
    throw error
  }
}

function verifiedUser(
  proof: CredentialProof,
  host: string,
  { store, clock }: IdentifyDeps,
): Principal {
  const credential = store().view(tx => tx.get('credential', proof.id))
  if (!proves(proof, credential))
    throw new StatusError(
      'Unauthenticated',
      'the session or token is not valid; log in again or use another token',
    )
  const principal = store().view(tx => principalOf(tx, proof.id, clock.now()) as never) as Principal
  const { networks = [] } = principal.credential.spec ?? {}
  const origins = originsOf(networks)
  if (networks.length > 0 && !(origins && isFrom(origins, host)))
    throw new StatusError(
      'Unauthenticated',
      `this token may not be used from ${host}; use it from one of its allowed networks`,
    )
  return principal
}

function certificateOf({ socket }: IncomingMessage): CredentialProof | undefined {
  if (!(socket instanceof TLSSocket)) return undefined
  const { subject } = socket.getPeerCertificate() ?? {}
  if (subject?.OU !== USER_UNIT) return undefined
  return { id: String(subject.CN), kind: CredentialKind.CERTIFICATE, isVerified: socket.authorized }
}

function tokenOf(
  request: IncomingMessage,
  via: UserClaim['via'],
  { passes: tickets }: IdentifyDeps,
): CredentialProof | undefined {
  const [, bearer] = BEARER.exec(request.headers.authorization ?? '') ?? []
  if (bearer !== undefined) return proofOf(bearer, CredentialKind.TOKEN)
  if (via !== 'console') return undefined
  const kind = CredentialKind.SESSION
  const session = sessionTokenOf(request)
  const id = session
    ? tickets.sessionOf('session', session)
    : tickets.sessionOf('login', loginCookieOf(request) ?? '')
  if (id !== undefined) return { id, kind, isVerified: true }
  return session ? proofOf(session, kind) : undefined
}

function sessionTokenOf({ headers }: IncomingMessage): string | undefined {
  const [protocol, token] = (headers['sec-websocket-protocol'] ?? '').split(',')
  return protocol === SESSION_PROTOCOL ? token?.trim() : headers[SESSION_HEADER]?.toString()
}

/** Parses a token or a session ticket. Both contain the credential ID. */
function proofOf(text: string, kind: CredentialKind): CredentialProof {
  const [sessionId = ''] = /^[0-9a-z]{25}(?=\.)/.exec(text) ?? []
  const { id = sessionId, secret = '' } = parseUserToken(text) ?? {}
  return { id, kind, secret, isVerified: false }
}

/**
 * Rejects cross-origin requests (CSRF protection). Browsers send the page's origin with every
 * state-changing request and every WebSocket handshake.
 * @throws StatusError PermissionDenied
 */
export function requireSameOrigin({ headers, method }: IncomingMessage): void {
  const { origin, host = '', upgrade } = headers
  if ((method === 'GET' || method === 'HEAD') && upgrade === undefined) return
  const site = headers['sec-fetch-site'] ?? 'same-origin'
  if (origin === undefined ? site === 'same-origin' : sameHost(origin, host)) return
  throw new StatusError(
    'PermissionDenied',
    'permission denied: cross-origin requests are not allowed',
  )
}

function sameHost(origin: string, host: string): boolean {
  return origin.toLowerCase() === `https://${host.toLowerCase()}`
}

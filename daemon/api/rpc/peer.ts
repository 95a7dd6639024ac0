// Identifies callers by their client certificate. The certificate is verified against the cluster's
// root CA on every call, so that a removed node or an expired certificate loses access even on
// connections that are already open.
import { X509Certificate } from 'node:crypto'
import type { ServerUnaryCall } from '@grpc/grpc-js'
import { BoundedMap } from '../../../runtime/collections.ts'
import { equal } from '../../../runtime/equal.ts'
import { verifyNodeCertificate, type CertificateVerdict } from '../../../proto/certificate.ts'
import type { Caller, UserClaim } from '../../../proto/service.ts'
import { peerAddress } from '../../../runtime/address.ts'
import { StatusError } from '../../../runtime/errors.ts'

/**
 * Metadata keys that a forwarding manager uses to identify the original caller. One holds "<node
 * id>:<role>", and the other holds the caller's address.
 */
export const FORWARDED_FOR = 'skein-forwarded-for'
export const FORWARDED_ADDRESS = 'skein-forwarded-address'
/**
 * Metadata key that identifies the original caller if it is a user. The format is defined by
 * encodeUserClaim().
 */
export const FORWARDED_USER = 'skein-forwarded-person'
/** Metadata key with which a manager that cannot reach the leader asks for a call to be passed on. */
export const WANTS_RELAY = 'skein-wants-relay'

const CACHE_LIMIT = 4_096

/** The properties and methods that are common to all kinds of gRPC server calls. */
export type AnyCall = Pick<
  ServerUnaryCall<unknown, unknown>,
  'metadata' | 'getPeer' | 'getAuthContext' | 'getPath'
>

export interface PeerTrust {
  /** The cluster's root certificates, in PEM format. */
  roots(): readonly string[]
  clusterId(): string
  /** Whether the node was removed from the cluster. */
  isRevoked(nodeId: string): boolean
  /** Wall-clock time in Unix milliseconds. */
  nowMs(): number
}

/**
 * Identifies callers of a TLS server.
 * @throws StatusError PermissionDenied when a caller that is not a manager forwards a call
 */
export function certificateIdentifier(trust: PeerTrust): (call: AnyCall) => Caller {
  let cachedRoots: readonly string[] = []
  let roots: readonly X509Certificate[] = []
  const verdicts = new BoundedMap<string, CertificateVerdict>(CACHE_LIMIT)

  const verdictOf = (raw: Buffer, fingerprint: string): CertificateVerdict => {
    const pems = trust.roots()
    if (!equal(pems, cachedRoots)) {
      cachedRoots = pems
      roots = pems.map(pem => new X509Certificate(pem))
      verdicts.clear()
    }
    let verdict = verdicts.get(fingerprint)
    if (!verdict) {
      verdict = verifyNodeCertificate(
        new X509Certificate(raw),
        roots,
        trust.clusterId(),
        trust.nowMs(),
      )
      if (verdict.ok) verdicts.set(fingerprint, verdict)
    }
    return verdict
  }

  return call => {
    const address = peerAddress(call.getPeer())
    const certificate = call.getAuthContext().sslPeerCertificate
    if (!certificate) return { nodeId: '', role: 'none', address }
    const verdict = verdictOf(certificate.raw, certificate.fingerprint256)
    if (!verdict.ok) return { nodeId: '', role: 'none', address, doubt: verdict.reason }
    const { nodeId, role, expiresAtMs } = verdict.identity
    if (trust.isRevoked(nodeId)) {
      const doubt = `node ${nodeId} was removed from the cluster`
      return { nodeId: '', role: 'none', address, doubt }
    }
    if (trust.nowMs() >= expiresAtMs) {
      return { nodeId: '', role: 'none', address, doubt: 'the certificate has expired' }
    }
    const caller = forwarded(call, { nodeId, role, address }, trust)
    const wantsRelay =
      caller.forwardedFrom !== undefined && call.metadata.get(WANTS_RELAY).length > 0
    return wantsRelay ? { ...caller, wantsRelay } : caller
  }
}

/**
 * Identifies callers on the local socket. They are authenticated by the socket's file permissions.
 */
export function localIdentifier(nodeId: () => string): (call: AnyCall) => Caller {
  return () => ({ nodeId: nodeId(), role: 'local', address: 'local' })
}

function forwarded(call: AnyCall, direct: Caller, trust: PeerTrust): Caller {
  const [header] = call.metadata.get(FORWARDED_FOR)
  if (header === undefined) return direct
  if (direct.role !== 'manager') {
    throw new StatusError(
      'PermissionDenied',
      `permission denied: ${direct.role} ${direct.nodeId} made a call on behalf of another node; only managers may forward calls`,
    )
  }
  const [nodeId = '', role] = String(header).split(':')
  if (role === 'person') {
    const principal = parseUserClaim(String(call.metadata.get(FORWARDED_USER)[0] ?? ''))
    const from = String(call.metadata.get(FORWARDED_ADDRESS)[0] ?? '')
    return { nodeId, role, person: principal, address: from, forwardedFrom: direct.nodeId }
  }
  if (role !== 'manager' && role !== 'worker' && role !== 'none' && role !== 'local') {
    throw new StatusError(
      'InvalidArgument',
      `the ${FORWARDED_FOR} header does not contain a valid role`,
    )
  }
  const address = String(call.metadata.get(FORWARDED_ADDRESS)[0] ?? direct.address)
  if (nodeId !== '' && trust.isRevoked(nodeId)) {
    const doubt = `node ${nodeId} was removed from the cluster`
    return { nodeId: '', role: 'none', address, doubt, forwardedFrom: direct.nodeId }
  }
  return { nodeId, role, address, forwardedFrom: direct.nodeId }
}

/**
 * Encodes a user as "<credential id>:<via>:<name>". The manager that handles the call looks up the
 * permissions by credential ID.
 */
export function encodeUserClaim({ credentialId, via, name }: UserClaim): string {
  return [credentialId, via, encodeURIComponent(name)].join(':')
}

function parseUserClaim(text: string): UserClaim {
  const [credentialId = '', via, name = ''] = text.split(':')
  if (credentialId === '' || (via !== 'cli' && via !== 'console' && via !== 'docker'))
    throw new StatusError(
      'InvalidArgument',
      `the ${FORWARDED_USER} header does not identify a user`,
    )
  return { credentialId, via, name: decodeURIComponent(name) }
}

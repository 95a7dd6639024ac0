// TLS does not pass an expired client certificate to the server. A node whose certificate expired
// while it was offline therefore sends the certificate in the request body, and signs the request
// with the certificate's key.
import { hash, verify, X509Certificate } from 'node:crypto'
import { verifyNodeCertificate } from '../../../proto/certificate.ts'
import type { IssueCertificateRequest } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { rootsOf } from './rotation.ts'

/** Hashes a CSR. The node object stores this digest for its most recent certificate request. */
export function requestDigest(csrPem: string): string {
  return hash('sha256', csrPem, 'base64url')
}

/**
 * Returns the ID of the node that an expired certificate identifies. Only the node's newest
 * certificate is accepted, because an older one may come from a copied disk. A node that did not
 * receive the response may retry the same request and is then issued another certificate.
 * @throws StatusError Unauthenticated if the caller presents no certificate issued by this cluster;
 * PermissionDenied if the certificate has been superseded
 */
export function authenticateExpiredCertificate(
  tx: ReadTx,
  proof: IssueCertificateRequest,
  nowMs: number,
): string {
  const cluster = tx.cluster()
  const found = certificateOf(proof)
  const roots = rootsOf(cluster).map(pem => new X509Certificate(pem))
  const verdict = found && verifyNodeCertificate(found, roots, cluster.id, nowMs)
  const identity = verdict?.ok ? verdict.identity : verdict?.expired
  if (!identity) {
    throw new StatusError(
      'Unauthenticated',
      'cannot issue a certificate: the request contains neither a join token nor a certificate issued by this cluster',
    )
  }
  const { nodeId, expiresAtMs } = identity
  const node = tx.get('node', nodeId)
  const isRepeated = node?.certificateRequest === requestDigest(proof.csrPem)
  if (!isRepeated && expiresAtMs < (node?.certificateExpiresAtMs ?? 0)) {
    throw new StatusError(
      'PermissionDenied',
      `node ${nodeId} has been issued a newer certificate than the one presented, so another host may be using its identity; run "skein swarm leave --force", then join the cluster again`,
    )
  }
  return nodeId
}

/** Returns the expired certificate if the request was signed with its key. */
function certificateOf(proof: IssueCertificateRequest): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(proof.expiredCertificatePem)
    const signed = Buffer.from(proof.csrPem, 'utf8')
    return verify('sha256', signed, certificate.publicKey, proof.expiredSignature)
      ? certificate
      : undefined
  } catch {
    return undefined
  }
}

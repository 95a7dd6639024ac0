import 'reflect-metadata'
import { createPrivateKey } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import { ROLE_UNIT, type CertifiedRole } from '../../../proto/certificate.ts'
import { memoized } from '../../../runtime/collections.ts'
import type { Random } from '../../../runtime/random.ts'
import { type CertificateSigner, signNodeCertificate } from './node-certificate.ts'
import { requestedKey } from './request.ts'
import { BACKDATE_MS, authorityKey, newSerial, type RootKeyPair } from './root.ts'

/** Default lifetime of a node certificate: 90 days, as in Swarm. */
export const DEFAULT_VALIDITY_MS = 90 * 24 * 3_600_000
/** The shortest certificate lifetime that users can configure. */
export const MIN_VALIDITY_MS = 3_600_000

export interface IssueRequest {
  readonly csrPem: string
  readonly nodeId: string
  readonly role: CertifiedRole
  readonly clusterId: string
  readonly nowMs: number
  /** Certificate lifetime. Defaults to 90 days. */
  readonly validityMs?: number
  readonly random: Random
}

export interface IssuedCertificate {
  readonly certificatePem: string
  readonly expiresAtMs: number
}

/**
 * Issues a node certificate for the key in a CSR. The CSR's subject is ignored, because only the
 * manager determines a node's identity.
 * @throws StatusError InvalidArgument if the CSR cannot be parsed, has an invalid signature, or
 * uses an unsupported key type
 */
export async function issueCertificate(
  root: RootKeyPair,
  request: IssueRequest,
): Promise<IssuedCertificate> {
  const publicKey = requestedKey(request.csrPem)
  const issuer = await preparedIssuer(root)
  const notAfterMs = Math.min(
    request.nowMs + (request.validityMs || DEFAULT_VALIDITY_MS),
    issuer.notAfterMs,
  )
  // X.509 times have a resolution of one second. Round down so that the stored expiry is never
  // later than the certificate's.
  const expiresAtMs = Math.floor(notAfterMs / 1000) * 1000
  const certificatePem = signNodeCertificate(issuer, {
    serialHex: newSerial(request.random),
    nodeId: request.nodeId,
    unit: ROLE_UNIT[request.role],
    clusterId: request.clusterId,
    notBeforeMs: request.nowMs - BACKDATE_MS,
    notAfterMs: expiresAtMs,
    publicKey,
  })
  return { certificatePem, expiresAtMs }
}

interface Issuer extends CertificateSigner {
  readonly notAfterMs: number
}

/** Caches the parsed root, because parsing it takes longer than issuing a certificate. */
const preparedIssuer = memoized(issuerOf)

async function issuerOf({ certificatePem, keyPem }: RootKeyPair): Promise<Issuer> {
  const certificate = new x509.X509Certificate(certificatePem)
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    await authorityKey(certificate),
  ]
  return {
    name: new Uint8Array(certificate.subjectName.toArrayBuffer()),
    notAfterMs: certificate.notAfter.getTime(),
    key: createPrivateKey(keyPem),
    extensions: extensions.map(({ rawData }) => new Uint8Array(rawData)),
  }
}

import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { ROLE_UNIT, type CertifiedRole } from '../../../proto/certificate.ts'
import { memoized } from '../../../runtime/collections.ts'
import type { Random } from '../../../runtime/random.ts'
import { requestedKey } from './request.ts'
import {
  BACKDATE_MS,
  SIGNATURE,
  authorityKey,
  newSerial,
  signingKey,
  type RootKeyPair,
} from './root.ts'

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
  const publicKey = await requestedKey(request.csrPem)
  const issuer = await preparedIssuer(root)
  const unit = ROLE_UNIT[request.role]
  const notAfterMs = Math.min(
    request.nowMs + (request.validityMs || DEFAULT_VALIDITY_MS),
    issuer.certificate.notAfter.getTime(),
  )
  // X.509 times have a resolution of one second. Round down so that the stored expiry is never
  // later than the certificate's.
  const expiresAtMs = Math.floor(notAfterMs / 1000) * 1000
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerial(request.random),
    subject: [{ CN: [request.nodeId] }, { OU: [unit] }, { O: [request.clusterId] }],
    issuer: issuer.certificate.subjectName,
    notBefore: new Date(request.nowMs - BACKDATE_MS),
    notAfter: new Date(expiresAtMs),
    signingAlgorithm: SIGNATURE,
    publicKey,
    signingKey: issuer.key,
    extensions: [
      ...issuer.extensions,
      new x509.SubjectAlternativeNameExtension([
        { type: 'dns', value: request.nodeId },
        { type: 'dns', value: unit },
      ]),
    ],
  })
  return { certificatePem: certificate.toString('pem'), expiresAtMs }
}

/** The parsed signing material that is shared by all certificates issued from one root. */
interface Issuer {
  readonly certificate: x509.X509Certificate
  readonly key: Awaited<ReturnType<typeof signingKey>>
  readonly extensions: readonly x509.Extension[]
}

/**
 * Caches the parsed root key and certificate, because parsing them takes half as long as issuing a
 * certificate.
 */
const preparedIssuer = memoized(issuerOf)

async function issuerOf({ certificatePem, keyPem }: RootKeyPair): Promise<Issuer> {
  const certificate = new x509.X509Certificate(certificatePem)
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  return {
    certificate,
    key: await signingKey(keyPem),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      await authorityKey(certificate),
    ],
  }
}

// Issues client certificates for users and server certificates for the HTTPS API. Their
// organizational unit differs from that of nodes, so they are never accepted as node certificates.
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import type { Cluster } from '../../proto/index.ts'
import { USER_UNIT, API_SERVER_UNIT } from '../../proto/certificate.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Random } from '../../runtime/random.ts'
import { requestedKey } from '../nodes/ca/request.ts'
import { authorityKey, BACKDATE_MS, newSerial, SIGNATURE, signingKey } from '../nodes/ca/root.ts'
import { issuerOf } from '../nodes/ca/rotation.ts'

interface IssueContext {
  readonly random: Random
  readonly nowMs: number
}

/**
 * Issues a client certificate. Its common name is the credential ID, which managers look up on
 * every call.
 * @throws StatusError FailedPrecondition if only external CAs hold the root key
 */
export function issueUserCertificate(
  context: IssueContext,
  cluster: Cluster,
  request: { readonly id: string; readonly csrPem: string; readonly expiresAtMs: number },
): Promise<string> {
  return issue(context, cluster, {
    ...request,
    unit: USER_UNIT,
    extensions: [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])],
  })
}

/**
 * Issues the server certificate for a manager's HTTPS API.
 * @param request.names the DNS names and IP addresses that clients use to reach the manager
 * @throws StatusError in the same cases as issueUserCertificate()
 */
export function issueHttpsCertificate(
  context: IssueContext,
  cluster: Cluster,
  request: {
    readonly id: string
    readonly csrPem: string
    readonly expiresAtMs: number
    readonly names: readonly string[]
  },
): Promise<string> {
  const names = request.names.map(value => {
    const isAddress = /^[\d.]+$/.test(value) || value.includes(':')
    return { type: isAddress ? ('ip' as const) : ('dns' as const), value }
  })
  return issue(context, cluster, {
    ...request,
    unit: API_SERVER_UNIT,
    extensions: [
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(names),
    ],
  })
}

async function issue(
  { random, nowMs }: IssueContext,
  { id: clusterId, rootCa }: Cluster,
  request: {
    readonly id: string
    readonly unit: string
    readonly csrPem: string
    readonly expiresAtMs: number
    readonly extensions: readonly x509.Extension[]
  },
): Promise<string> {
  const { issuer, chain } = rootCa ? issuerOf(rootCa) : { issuer: undefined, chain: [] }
  if (!issuer || issuer.keyPem === '')
    throw new StatusError(
      'FailedPrecondition',
      'cannot issue a user certificate: this cluster uses an external CA, which only signs node certificates; create a token instead: skein token create --role viewer NAME',
    )
  const root = new x509.X509Certificate(issuer.certificatePem)
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerial(random),
    subject: [{ CN: [request.id] }, { OU: [request.unit] }, { O: [clusterId] }],
    issuer: root.subjectName,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(Math.min(request.expiresAtMs, root.notAfter.getTime())),
    signingAlgorithm: SIGNATURE,
    publicKey: new x509.PublicKey(new Uint8Array(requestedKey(request.csrPem))),
    signingKey: await signingKey(issuer.keyPem),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      ...request.extensions,
      await authorityKey(root),
    ],
  })
  return [certificate.toString('pem'), ...chain].join('\n')
}

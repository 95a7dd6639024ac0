import 'reflect-metadata'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'
import {
  BACKDATE_MS,
  createRoot,
  newSerial,
  privateKeyPem,
  SIGNATURE,
  signingKey,
} from '../../manager/nodes/ca/root.ts'
import { newId, systemRandom as random } from '../../runtime/random.ts'

const VALIDITY_MS = 30 * 86_400_000

/** Creates a root, and a certificate from it for an HTTPS server at an IP address or DNS name. */
export async function serverCertificate(
  address: string,
): Promise<{ rootPem: string; certificatePem: string; keyPem: string }> {
  const nowMs = Date.now()
  // Roots need distinct names, so that a client can trust several.
  const root = await createRoot({ clusterId: `test-server-${newId(random)}`, nowMs, random })
  const keys = await crypto.subtle.generateKey(SIGNATURE, true, ['sign', 'verify'])
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerial(random),
    subject: [{ CN: [address] }],
    issuer: new x509.X509Certificate(root.certificatePem).subjectName,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(nowMs + VALIDITY_MS),
    signingAlgorithm: SIGNATURE,
    publicKey: keys.publicKey,
    signingKey: await signingKey(root.keyPem),
    extensions: [
      new x509.SubjectAlternativeNameExtension([
        { type: isIP(address) ? 'ip' : 'dns', value: address },
      ]),
    ],
  })
  return {
    rootPem: root.certificatePem,
    certificatePem: certificate.toString('pem'),
    keyPem: await privateKeyPem(keys),
  }
}

// Creates site certificates, including kinds that Skein itself would never sign.
import 'reflect-metadata'
import { type KeyObject, createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'

const VALIDITY_MS = 30 * 86_400_000

/** A certificate and its key, in PEM format. */
export interface PemPair {
  readonly crt: string
  readonly key: string
}

interface KeyPair {
  readonly publicKey: KeyObject
  readonly privateKey: KeyObject
}

export interface CertificateOptions {
  /** The certificate is self-signed by default. The signing key must be RSA or P-256. */
  readonly issuer?: PemPair
  readonly hosts?: readonly string[]
  readonly keys?: KeyPair
  readonly hash?: string
  /** The object ID of an extended key usage. */
  readonly usage?: string
}

export const ecKeys = (namedCurve: string): KeyPair => generateKeyPairSync('ec', { namedCurve })
export const rsaKeys = (modulusLength: number): KeyPair =>
  generateKeyPairSync('rsa', { modulusLength })

/** Creates a certificate that is valid for 30 days from now. */
export async function create(name: string, options: CertificateOptions): Promise<PemPair> {
  const { issuer, hosts, usage, keys = ecKeys('P-256'), hash = 'SHA-256' } = options
  const signer = issuer ? createPrivateKey(issuer.key) : keys.privateKey
  const algorithm =
    signer.asymmetricKeyType === 'rsa'
      ? { name: 'RSASSA-PKCS1-v1_5', hash }
      : { name: 'ECDSA', namedCurve: 'P-256', hash }
  const der = new Uint8Array(signer.export({ type: 'pkcs8', format: 'der' }))
  const names = hosts?.map(value => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const)
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: issuer ? new x509.X509Certificate(issuer.crt).subjectName : `CN=${name}`,
    notAfter: new Date(Date.now() + VALIDITY_MS),
    signingAlgorithm: algorithm,
    publicKey: new Uint8Array(keys.publicKey.export({ type: 'spki', format: 'der' })),
    signingKey: await crypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']),
    extensions: [
      ...(names ? [new x509.SubjectAlternativeNameExtension(names)] : []),
      ...(usage ? [new x509.ExtendedKeyUsageExtension([usage])] : []),
    ],
  })
  const key = keys.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
  return { crt: `${certificate.toString('pem')}\n`, key }
}

// The cluster's authority for host names that no public authority certifies.
import 'reflect-metadata'
import { X509Certificate, type webcrypto } from 'node:crypto'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'
import { make } from '../../proto/codec.ts'
import { type SiteAuthority, v1 } from '../../proto/index.ts'
import type { Random } from '../../runtime/random.ts'
import {
  BACKDATE_MS,
  SIGNATURE,
  authorityKey,
  keyPairOf,
  newSerial,
  privateKeyPem,
  signingKey,
} from '../nodes/ca/root.ts'
import { type CertificateBundle, certificateSummary } from '../nodes/ca/site-bundle.ts'

const DAY_MS = 86_400_000
const AUTHORITY_LIFETIME_MS = 3650 * DAY_MS
/** Apple's systems reject more than 825 days, even from an authority that the user installed. */
const LEAF_LIFETIME_MS = 90 * DAY_MS
const MAX_COMMON_NAME = 64

export interface SigningContext {
  readonly nowMs: number
  readonly random: Random
}

/**
 * Creates the authority, or renews `current`. A renewed authority keeps its name and key, so every
 * site certificate is valid under both the old and the new root, and clients can install the new
 * root at any time before the old one expires.
 */
export async function createSiteAuthority(
  clusterId: string,
  current: SiteAuthority | null,
  { nowMs, random }: SigningContext,
): Promise<SiteAuthority> {
  const previous = current && new x509.X509Certificate(current.certificatePem)
  const keys = current && previous ? await keyPairOf(current, previous) : await newKeyPair()
  const [notBeforeMs, notAfterMs] = [nowMs - BACKDATE_MS, nowMs + AUTHORITY_LIFETIME_MS]
  const { keyCertSign, cRLSign } = x509.KeyUsageFlags
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: newSerial(random),
    name: previous?.subjectName ?? [{ O: ['Skein'] }, { CN: [`Skein sites ${clusterId}`] }],
    notBefore: new Date(notBeforeMs),
    notAfter: new Date(notAfterMs),
    signingAlgorithm: SIGNATURE,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  })
  const keyPem = current?.keyPem ?? (await privateKeyPem(keys))
  const certificatePem = `${certificate.toString('pem')}\n`
  return make(v1.SiteAuthority, { ...current, certificatePem, keyPem, notBeforeMs, notAfterMs })
}

/** Issues a server certificate with a new key for a host name, wildcard name or IP address. */
export async function issueSiteCertificate(
  authority: SiteAuthority,
  host: string,
  { nowMs, random }: SigningContext,
  otherHosts: readonly string[] = [],
): Promise<CertificateBundle> {
  const issuer = new x509.X509Certificate(authority.certificatePem)
  const keys = await newKeyPair()
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerial(random),
    subject: [{ O: ['Skein'] }, ...(host.length <= MAX_COMMON_NAME ? [{ CN: [host] }] : [])],
    issuer: issuer.subjectName,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(nowMs + LEAF_LIFETIME_MS),
    signingAlgorithm: SIGNATURE,
    publicKey: keys.publicKey,
    signingKey: await signingKey(authority.keyPem),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        [host, ...otherHosts].map(value => ({ type: isIP(value) ? 'ip' : 'dns', value })),
      ),
      await authorityKey(issuer),
    ],
  })
  const leaf = new X509Certificate(Buffer.from(certificate.rawData))
  const keyPem = `${await privateKeyPem(keys)}\n`
  return { chainPem: leaf.toString(), keyPem, ...certificateSummary(leaf) }
}

function newKeyPair(): Promise<webcrypto.CryptoKeyPair> {
  return crypto.subtle.generateKey(SIGNATURE, true, ['sign', 'verify'])
}

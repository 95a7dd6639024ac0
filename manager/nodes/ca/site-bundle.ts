// Validates a site's certificate chain and private key. One certificate that HAProxy cannot load
// would invalidate its whole configuration, so only re-encoded and checked data is passed on.
import 'reflect-metadata'
import { type KeyObject, type X509Certificate, createHash, sign, verify } from 'node:crypto'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import { LIMITS } from '../../../services/spec/limits.ts'
import { certificatesIn, invalidBundle, pemBlocks, privateKeyIn } from './pem-blocks.ts'

/** OpenSSL's default security level rejects smaller keys. */
const MIN_RSA_BITS = 2048
const MAX_RSA_BITS = 8192
const CURVES = new Set(['prime256v1', 'secp384r1', 'secp521r1'])
const STRONG_SIGNATURE = /^(SHA-(256|384|512)|Ed25519)$/
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1'
const CLOCK_SKEW_MS = 5 * 60_000

export interface CertificateBundle {
  /** The leaf, followed by its intermediates in order. A self-signed root is omitted. */
  readonly chainPem: string
  /** In PKCS #8 format. */
  readonly keyPem: string
  /** SHA-256 of the leaf, in lowercase hex. */
  readonly fingerprint: string
  readonly notBeforeMs: number
  readonly notAfterMs: number
}

/**
 * Parses the PEM files that together hold a certificate for `host`, its intermediates and its key,
 * in any order.
 * @throws StatusError InvalidArgument with the cause. The caller adds the route or secret name.
 */
export function parseCertificateBundle(
  parts: readonly Uint8Array[],
  host: string,
  nowMs: number,
): CertificateBundle {
  try {
    return checkedBundle(parts, host, nowMs)
  } catch (error) {
    if (error instanceof StatusError) throw error
    // OpenSSL decodes some fields, such as the public key, only when they are first used.
    throw invalidBundle(`the certificate or its key is damaged: ${messageOf(error)}`)
  }
}

function checkedBundle(
  parts: readonly Uint8Array[],
  host: string,
  nowMs: number,
): CertificateBundle {
  const blocks = pemBlocks(parts)
  const certificates = certificatesIn(blocks)
  const key = privateKeyIn(blocks)
  const leaf = leafFor(key, certificates)
  requireHost(leaf, host)
  requireValidity(leaf, nowMs)
  const chain = chainOf(leaf, certificates)
  for (const certificate of chain) requireStrength(certificate)
  requireWorkingKey(key, leaf)
  const chainPem = chain.map(certificate => certificate.toString()).join('')
  const keyPem = key.export({ type: 'pkcs8', format: 'pem' }).toString()
  const bytes = chainPem.length + keyPem.length
  if (bytes > LIMITS.certificateBytes.most)
    throw invalidBundle(
      `the certificate chain and key are ${bytes} bytes (limit ${LIMITS.certificateBytes.most}); use a certificate with fewer names or a shorter chain`,
    )
  return { chainPem, keyPem, ...certificateSummary(leaf) }
}

export function certificateSummary(
  leaf: X509Certificate,
): Omit<CertificateBundle, 'chainPem' | 'keyPem'> {
  return {
    fingerprint: createHash('sha256').update(leaf.raw).digest('hex'),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
  }
}

/** If a renewed certificate was appended to its predecessor, the one that expires last is used. */
function leafFor(key: KeyObject, certificates: readonly X509Certificate[]): X509Certificate {
  const [leaf] = certificates
    .filter(certificate => certificate.checkPrivateKey(key))
    .toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))
  if (leaf) return leaf
  throw invalidBundle(
    'the private key does not match the certificate; use the key with which the certificate was requested',
  )
}

function requireHost(leaf: X509Certificate, host: string): void {
  const names = [
    ...(leaf.subjectAltName ?? '').matchAll(/(?:^|, )(?:DNS|IP Address):([^,]+)/g),
  ].map(([, name = '']) => name.toLowerCase())
  if (names.length === 0)
    throw invalidBundle(
      `the certificate has no subject alternative names, which browsers require; create it with: -addext subjectAltName=DNS:${host}`,
    )
  const isCovered = isIP(host)
    ? leaf.checkIP(host) !== undefined
    : names.includes(host) || names.includes(host.replace(/^[^.]+\./, '*.'))
  if (!isCovered)
    throw invalidBundle(`the certificate is not valid for ${host}; it covers ${namesText(names)}`)
  // Despite its name, `keyUsage` lists the extended key usages. It is undefined if there are none.
  if ((leaf.keyUsage as readonly string[] | undefined)?.includes(SERVER_AUTH) === false)
    throw invalidBundle(
      'the certificate is not for servers: its extended key usage lacks serverAuth',
    )
}

function requireValidity(leaf: X509Certificate, nowMs: number): void {
  const { notBeforeMs, notAfterMs } = certificateSummary(leaf)
  if (Number.isNaN(notBeforeMs + notAfterMs))
    throw invalidBundle('the validity period of the certificate is damaged')
  if (notAfterMs <= nowMs)
    throw invalidBundle(
      `the certificate expired at ${new Date(notAfterMs).toISOString()}; store a renewed certificate in a new secret`,
    )
  if (notBeforeMs > nowMs + CLOCK_SKEW_MS)
    throw invalidBundle(`the certificate is not valid until ${new Date(notBeforeMs).toISOString()}`)
}

/** Follows the issuers of `leaf`. Duplicates, roots and alternative paths are omitted. */
function chainOf(
  leaf: X509Certificate,
  certificates: readonly X509Certificate[],
): readonly X509Certificate[] {
  const others = certificates.filter(other => !other.publicKey.equals(leaf.publicKey))
  const [first] = others
  if (first && !others.some(other => isIssuedBy(leaf, other)) && !isIssuedBy(leaf, leaf))
    throw invalidBundle(
      `the chain does not belong to the certificate: it was issued by "${oneLine(leaf.issuer)}", but not with the key of "${oneLine(first.subject)}"; use the authority's intermediate certificate`,
    )
  const unused = new Set(others.filter(other => !isIssuedBy(other, other)))
  const chain = [leaf]
  for (const certificate of chain) {
    const issuer = [...unused].find(other => isIssuedBy(certificate, other))
    if (!issuer) break
    chain.push(issuer)
    for (const other of unused) if (other.publicKey.equals(issuer.publicKey)) unused.delete(other)
  }
  return chain
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey)
}

function requireStrength(certificate: X509Certificate): void {
  const subject = `certificate "${oneLine(certificate.subject)}"`
  const { asymmetricKeyType: type, asymmetricKeyDetails } = certificate.publicKey
  const { modulusLength: bits = 0, namedCurve = '' } = asymmetricKeyDetails ?? {}
  const isSupported =
    type === 'rsa' ? bits >= MIN_RSA_BITS && bits <= MAX_RSA_BITS : CURVES.has(namedCurve)
  if (!isSupported)
    throw invalidBundle(
      `${subject} has an unsupported key (${[type, bits || namedCurve].join(' ').trim()}); use RSA with ${MIN_RSA_BITS} to ${MAX_RSA_BITS} bits, or ECDSA with P-256, P-384 or P-521`,
    )
  const signature = signatureOf(certificate)
  if (!STRONG_SIGNATURE.test(signature))
    throw invalidBundle(
      `${subject} has a weak or unsupported signature (${signature}); have it signed with SHA-256`,
    )
}

/** Returns the hash function of the signature, or its algorithm if the hash is unknown. */
function signatureOf(certificate: X509Certificate): string {
  const algorithm: { readonly name?: string; readonly hash?: { readonly name?: string } } =
    new x509.X509Certificate(new Uint8Array(certificate.raw)).signatureAlgorithm
  return algorithm.hash?.name ?? algorithm.name ?? 'unknown'
}

/** A key file includes the public key, so a matching key may still have a damaged private part. */
function requireWorkingKey(key: KeyObject, leaf: X509Certificate): void {
  if (!verify('sha256', leaf.raw, leaf.publicKey, sign('sha256', leaf.raw, key)))
    throw invalidBundle('the private key is damaged')
}

/** Node.js returns undefined for an empty distinguished name. */
function oneLine(distinguishedName: string | undefined): string {
  return distinguishedName?.replaceAll('\n', ', ') ?? ''
}

// Requests certificates from external CAs and fully verifies the certificates that they return.
import 'reflect-metadata'
import { X509Certificate } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import { ROLE_UNIT, verifyNodeCertificate } from '../../../proto/certificate.ts'
import type { ExternalCa } from '../../../proto/index.ts'
import { requestSignature, type SigningDeps } from './cfssl.ts'
import type { IssueRequest, IssuedCertificate } from './issue.ts'
import { requestedKey } from './request.ts'
import { SIGNATURE, keyPairOf, type RootKeyPair } from './root.ts'

/** The CFSSL profile for signing CA certificates (Swarm's ExternalCrossSignProfile). */
const CA_PROFILE = 'CA'
const BASIC_CONSTRAINTS = '2.5.29.19'
/**
 * Extended key usages (RFC 5280, 4.2.1.12). A node uses the same certificate as a TLS client and,
 * if it is a manager, as a TLS server.
 */
const USAGES = [
  ['1.3.6.1.5.5.7.3.1', 'server auth'],
  ['1.3.6.1.5.5.7.3.2', 'client auth'],
] as const

/** Returns the external CAs that sign certificates for a root, in the order they are tried. */
export function signersOf(
  externalCas: readonly ExternalCa[],
  rootPem: string,
): readonly ExternalCa[] {
  return externalCas.filter(ca => ca.rootPem.trim() === rootPem.trim())
}

/**
 * Requests a node certificate from each external CA in turn and returns the first one that matches
 * the request. The CA chooses the certificate's lifetime.
 * @param cas the external CAs configured for the root
 * @throws StatusError FailedPrecondition with each CA's error; InvalidArgument for an invalid
 * request
 */
export async function requestNodeCertificate(
  deps: SigningDeps,
  cas: readonly ExternalCa[],
  rootPem: string,
  request: Omit<IssueRequest, 'random' | 'validityMs'>,
): Promise<IssuedCertificate> {
  const key = requestedKey(request.csrPem)
  const { nodeId, role, clusterId } = request
  const unit = ROLE_UNIT[role]
  const body = {
    certificate_request: request.csrPem,
    hosts: [unit, nodeId],
    subject: { CN: nodeId, names: [{ OU: unit, O: clusterId }] },
  }
  return requestSignature(deps, cas, body, pem =>
    verifyIssuedCertificate(pem, rootPem, key, request),
  )
}

/**
 * Requests an intermediate certificate for the next root's key from the external CAs that hold the
 * current root's key.
 * @param next the next root, including its key, which is used to sign the CSR
 * @throws StatusError FailedPrecondition with each CA's error
 */
export async function requestCrossCertificate(
  deps: SigningDeps,
  cas: readonly ExternalCa[],
  rootPem: string,
  next: RootKeyPair,
): Promise<string> {
  const certificate = new x509.X509Certificate(next.certificatePem)
  const csr = await x509.Pkcs10CertificateRequestGenerator.create({
    name: certificate.subjectName,
    keys: await keyPairOf(next, certificate),
    signingAlgorithm: SIGNATURE,
  })
  const names = certificate.subjectName.toJSON()
  const isCa = certificate.getExtension(BASIC_CONSTRAINTS)
  const body = {
    certificate_request: csr.toString('pem'),
    subject: {
      CN: names.flatMap(name => name['CN'] ?? []).join(' '),
      names: names
        .filter(name => name['CN'] === undefined)
        .map(name =>
          Object.fromEntries(Object.entries(name).map(([key, [value = '']]) => [key, value])),
        ),
    },
    profile: CA_PROFILE,
    extensions: isCa
      ? [{ id: BASIC_CONSTRAINTS, critical: isCa.critical, value: hexOf(isCa) }]
      : [],
  }
  return requestSignature(deps, cas, body, pem =>
    verifyCrossCertificate(pem, rootPem, next.certificatePem),
  )
}

/** @throws Error with a description of how the certificate differs from the request */
function verifyIssuedCertificate(
  pem: string,
  rootPem: string,
  key: Buffer,
  request: Omit<IssueRequest, 'random' | 'validityMs'>,
): IssuedCertificate {
  const certificate = new X509Certificate(pem)
  const root = new X509Certificate(rootPem)
  const verdict = verifyNodeCertificate(certificate, [root], request.clusterId, request.nowMs)
  if (!verdict.ok) throw mismatchError(verdict.reason)
  const { nodeId, role, expiresAtMs } = verdict.identity
  if (nodeId !== request.nodeId) throw mismatchError(`it was issued to node ${nodeId}`)
  if (role !== request.role) throw mismatchError(`it has the ${role} role`)
  const name = ROLE_UNIT[role]
  if (certificate.checkHost(name, { subject: 'never' }) === undefined)
    throw mismatchError(`its subject alternative names do not include ${name}`)
  const usages = certificate.keyUsage ?? []
  const missing = USAGES.find(([id]) => usages.length > 0 && !usages.includes(id))
  if (missing) throw mismatchError(`its extended key usages do not include ${missing[1]}`)
  if (!publicKeyOf(certificate).equals(key)) throw mismatchError('it has a different public key')
  return { certificatePem: certificate.toString().trim(), expiresAtMs }
}

/** @throws Error with a description of how the cross-signed certificate differs from the request */
function verifyCrossCertificate(pem: string, rootPem: string, nextPem: string): string {
  const cross = new X509Certificate(pem)
  const root = new X509Certificate(rootPem)
  const next = new X509Certificate(nextPem)
  if (!cross.checkIssued(root) || !cross.verify(root.publicKey))
    throw mismatchError('it was not issued by the current root')
  if (cross.subject !== next.subject) throw mismatchError('it has a different subject')
  if (!publicKeyOf(cross).equals(publicKeyOf(next)))
    throw mismatchError('it has a different public key')
  if (!cross.ca)
    throw mismatchError(
      `it is not a CA certificate; configure a signing profile named ${CA_PROFILE} on the external CA`,
    )
  return cross.toString().trim()
}

const hexOf = ({ value }: x509.Extension): string => Buffer.from(value).toString('hex')

function publicKeyOf(certificate: X509Certificate): Buffer {
  return certificate.publicKey.export({ type: 'spki', format: 'der' })
}

const mismatchError = (what: string): Error =>
  new Error(`the returned certificate does not match the request: ${what}`)

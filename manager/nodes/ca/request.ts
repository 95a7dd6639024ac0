import 'reflect-metadata'
import { createPublicKey, verify } from 'node:crypto'
import * as x509 from '@peculiar/x509'
import { StatusError } from '../../../runtime/errors.ts'
import { SIGNATURE } from './root.ts'

const MAX_CSR_LENGTH = 16 * 1024

/** Verifies with Node.js, because the library's own verify() parses and encodes the key repeatedly. */
class SigningRequest extends x509.Pkcs10CertificateRequest {
  isSignedWith(publicKey: Buffer): boolean {
    const { certificationRequestInfoRaw: content, signature } = this.asn
    try {
      const { name, hash } = this.signatureAlgorithm as { name?: string; hash: { name: string } }
      if (!content || name !== SIGNATURE.name) return false
      const key = createPublicKey({ key: publicKey, type: 'spki', format: 'der' })
      return verify(hash.name, new Uint8Array(content), key, new Uint8Array(signature))
    } catch {
      // The algorithm is unknown, or the key is not a point on the curve.
      return false
    }
  }
}

/**
 * Verifies the signature of a CSR and returns its public key, as a SubjectPublicKeyInfo in DER.
 * @throws StatusError InvalidArgument if the CSR cannot be parsed, has an invalid signature, or
 * uses an unsupported key type
 */
export function requestedKey(csrPem: string): Buffer {
  if (csrPem.length > MAX_CSR_LENGTH) {
    throw invalid(`is longer than ${MAX_CSR_LENGTH} bytes`)
  }
  let csr: SigningRequest
  try {
    csr = new SigningRequest(csrPem)
  } catch (cause) {
    throw invalid('cannot be parsed', cause)
  }
  const { name, namedCurve } = csr.publicKey.algorithm as { name: string; namedCurve?: string }
  if (name !== SIGNATURE.name || namedCurve !== SIGNATURE.namedCurve) {
    throw invalid(
      `uses key type ${name}${namedCurve ? ` ${namedCurve}` : ''}; only ECDSA P-256 is supported`,
    )
  }
  const publicKey = Buffer.from(csr.publicKey.rawData)
  if (!csr.isSignedWith(publicKey))
    throw invalid('has a signature that does not match its public key')
  return publicKey
}

function invalid(what: string, cause?: unknown): StatusError {
  return new StatusError('InvalidArgument', `the certificate request ${what}`, { cause })
}

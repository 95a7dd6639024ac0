// Creates PKCS #10 certificate signing requests (RFC 2986). They have no subject, because the
// manager assigns the node's identity.
import { type KeyObject, createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto'
import { TAG, der, signedPem } from './der.ts'

/** DER encoding of an empty attribute list (ASN.1 `[0] IMPLICIT SET OF Attribute`). */
const NO_ATTRIBUTES = Buffer.of(0xa0, 0x00)
/** DER encoding of the version field: INTEGER 0, the only version defined. */
const VERSION = Buffer.of(0x02, 0x01, 0x00)

/** Creates an ECDSA P-256 key, in PEM. */
export function newKeyPem(): string {
  return generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  }).privateKey
}

/**
 * Creates a PEM certificate signing request for the given key.
 * @param privateKey an ECDSA P-256 private key; if it is text, in PKCS #8 format
 */
export function certificateRequest(privateKey: string | KeyObject): string {
  const key = typeof privateKey === 'string' ? createPrivateKey(privateKey) : privateKey
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' })
  const subject = der(TAG.sequence)
  const info = der(TAG.sequence, VERSION, subject, publicKey, NO_ATTRIBUTES)
  return `${signedPem('CERTIFICATE REQUEST', info, key)}\n`
}

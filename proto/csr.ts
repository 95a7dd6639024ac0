// Creates PKCS #10 certificate signing requests (RFC 2986). They have no subject, because the
// manager assigns the node's identity. The requests are encoded manually because only four DER
// values are needed, whereas an X.509 library would permanently take up memory in every agent.
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign } from 'node:crypto'

const SEQUENCE = 0x30
const BIT_STRING = 0x03
/** DER encoding of an empty attribute list (ASN.1 `[0] IMPLICIT SET OF Attribute`). */
const NO_ATTRIBUTES = Buffer.of(0xa0, 0x00)
/** DER encoding of the version field: INTEGER 0, the only version defined. */
const VERSION = Buffer.of(0x02, 0x01, 0x00)
/**
 * DER encoding of the AlgorithmIdentifier for ecdsa-with-SHA256, OID 1.2.840.10045.4.3.2 (RFC
 * 5758).
 */
const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')
const LINE = /.{1,64}/g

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
 * @param keyPem an ECDSA P-256 private key in PKCS #8 format
 */
export function certificateRequest(keyPem: string): string {
  const key = createPrivateKey(keyPem)
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' })
  const subject = der(SEQUENCE)
  const info = der(SEQUENCE, VERSION, subject, publicKey, NO_ATTRIBUTES)
  const noUnusedBits = Buffer.of(0)
  const signature = der(BIT_STRING, noUnusedBits, sign('sha256', info, key))
  const request = der(SEQUENCE, info, ECDSA_WITH_SHA256, signature).toString('base64')
  const lines = request.match(LINE) ?? []
  return [
    '-----BEGIN CERTIFICATE REQUEST-----',
    ...lines,
    '-----END CERTIFICATE REQUEST-----',
    '',
  ].join('\n')
}

/** Encodes one DER value as its tag, its length (in the fewest bytes possible) and its contents. */
function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(contents)
  if (body.length < 0x80) return Buffer.concat([Buffer.of(tag, body.length), body])
  const length = Buffer.from(
    body.length.toString(16).padStart(body.length > 0xff ? 4 : 2, '0'),
    'hex',
  )
  return Buffer.concat([Buffer.of(tag, 0x80 | length.length), length, body])
}

// Writes the few DER values (X.690) that certificates and signing requests consist of. An X.509
// library would permanently take up memory in every agent, and takes far longer to encode a
// certificate than to sign it. This module never parses anything.
import { type KeyObject, sign } from 'node:crypto'

export const TAG = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const

/** The AlgorithmIdentifier for ecdsa-with-SHA256, OID 1.2.840.10045.4.3.2 (RFC 5758). */
export const ECDSA_WITH_SHA256: Buffer = Buffer.from('300a06082a8648ce3d040302', 'hex')
const LINE = /.{1,64}/g

/** Encodes one DER value as its tag, its length (in the fewest bytes possible) and its contents. */
export function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(contents)
  if (body.length < 0x80) return Buffer.concat([Buffer.of(tag, body.length), body])
  const hex = body.length.toString(16)
  const length = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
  return Buffer.concat([Buffer.of(tag, 0x80 | length.length), length, body])
}

/** Signs `content` with an ECDSA key, and returns both as a PEM block without a final newline. */
export function signedPem(label: string, content: Buffer, key: KeyObject): string {
  const noUnusedBits = Buffer.of(0)
  const signature = der(TAG.bitString, noUnusedBits, sign('sha256', content, key))
  const text = der(TAG.sequence, content, ECDSA_WITH_SHA256, signature).toString('base64')
  const lines = text.match(LINE) ?? []
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`].join('\n')
}

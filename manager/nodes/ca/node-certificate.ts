// Encodes and signs a node certificate (RFC 5280, section 4.1).
import type { KeyObject } from 'node:crypto'
import { ECDSA_WITH_SHA256, TAG, der, signedPem } from '../../../proto/der.ts'

/** The version field of an X.509 v3 certificate. */
const VERSION_3 = der(0xa0, der(TAG.integer, Buffer.of(2)))
const EXTENSIONS_TAG = 0xa3
const DNS_NAME_TAG = 0x82
/** The encoded object identifiers 2.5.4.3, 2.5.4.11, 2.5.4.10 and 2.5.29.17. */
const COMMON_NAME = Buffer.from('0603550403', 'hex')
const UNIT = Buffer.from('060355040b', 'hex')
const ORGANIZATION = Buffer.from('060355040a', 'hex')
const ALTERNATIVE_NAMES = Buffer.from('0603551d11', 'hex')
/** UTCTime has a two-digit year, and is required for dates before this year. */
const FIRST_LONG_YEAR = 2050

/** The parts that all certificates of one root share. Names and extensions are in DER. */
export interface CertificateSigner {
  readonly name: Uint8Array
  readonly extensions: readonly Uint8Array[]
  readonly key: KeyObject
}

export interface NodeCertificateFields {
  readonly serialHex: string
  readonly nodeId: string
  readonly unit: string
  readonly clusterId: string
  readonly notBeforeMs: number
  readonly notAfterMs: number
  /** The node's SubjectPublicKeyInfo, in DER. */
  readonly publicKey: Uint8Array
}

/** Returns the signed certificate in PEM. */
export function signNodeCertificate(
  signer: CertificateSigner,
  fields: NodeCertificateFields,
): string {
  const { nodeId, unit, clusterId } = fields
  const dnsNames = sequence(...[nodeId, unit].map(name => der(DNS_NAME_TAG, Buffer.from(name))))
  const alternativeNames = sequence(ALTERNATIVE_NAMES, der(TAG.octetString, dnsNames))
  const content = sequence(
    VERSION_3,
    der(TAG.integer, Buffer.from(fields.serialHex, 'hex')),
    ECDSA_WITH_SHA256,
    signer.name,
    sequence(time(fields.notBeforeMs), time(fields.notAfterMs)),
    sequence(
      namePart(COMMON_NAME, nodeId),
      namePart(UNIT, unit),
      namePart(ORGANIZATION, clusterId),
    ),
    fields.publicKey,
    der(EXTENSIONS_TAG, sequence(...signer.extensions, alternativeNames)),
  )
  return signedPem('CERTIFICATE', content, signer.key)
}

function sequence(...contents: readonly Uint8Array[]): Buffer {
  return der(TAG.sequence, ...contents)
}

function namePart(type: Buffer, value: string): Buffer {
  return der(TAG.set, sequence(type, der(TAG.utf8String, Buffer.from(value))))
}

function time(ms: number): Buffer {
  const date = new Date(ms)
  const text = date.toISOString().replaceAll(/[-:T]|\.\d+/g, '')
  return date.getUTCFullYear() < FIRST_LONG_YEAR
    ? der(TAG.utcTime, Buffer.from(text.slice(2)))
    : der(TAG.generalizedTime, Buffer.from(text))
}

// Reads certificates and private keys from PEM files, as they are saved on any operating system.
import { type KeyObject, X509Certificate, createPrivateKey } from 'node:crypto'
import { StatusError } from '../../../runtime/errors.ts'
import { decodeFile } from '../../../services/format/text-file.ts'

/** Bounds the work that one bundle can cause. */
const MAX_BLOCKS = 20
const BEGIN = /-----BEGIN ([A-Z\d ]{1,40})-----/g
const DER_SEQUENCE = 0x30
const KEY_FORMATS: Readonly<Record<string, 'pkcs1' | 'sec1' | 'pkcs8'>> = {
  'RSA PRIVATE KEY': 'pkcs1',
  'EC PRIVATE KEY': 'sec1',
  'PRIVATE KEY': 'pkcs8',
}

export interface PemBlock {
  readonly label: string
  readonly body: string
}

export function invalidBundle(problem: string): StatusError {
  return new StatusError('InvalidArgument', problem)
}

/** Returns the PEM blocks in all files, ignoring any text around the blocks. */
export function pemBlocks(files: readonly Uint8Array[]): readonly PemBlock[] {
  const blocks: PemBlock[] = []
  for (const bytes of files) {
    const text = decodeFile(bytes)
    const before = blocks.length
    for (const { 0: begin, 1: label = '', index } of text.matchAll(BEGIN)) {
      if (blocks.length === MAX_BLOCKS)
        throw invalidBundle(
          `found more than ${MAX_BLOCKS} PEM blocks; include only the certificate, its intermediates and its key`,
        )
      const end = text.indexOf(`-----END ${label}-----`, index)
      if (end < 0) throw invalidBundle(`the ${label} block has no END line; the file is truncated`)
      blocks.push({ label, body: text.slice(index + begin.length, end) })
    }
    if (blocks.length === before) throw notPem(bytes)
  }
  return blocks
}

function notPem([first, second = 0]: Uint8Array): StatusError {
  return invalidBundle(
    first === DER_SEQUENCE && second >= 0x77
      ? 'a secret is in a binary format (DER or PKCS #12) instead of PEM; convert it with "openssl x509 -inform der -in FILE", "openssl pkey -inform der -in FILE" or "openssl pkcs12 -nodes -in FILE"'
      : 'a secret contains no PEM data; expected a line such as -----BEGIN CERTIFICATE-----',
  )
}

/** Returns the certificates in the blocks, in order. There is at least one. */
export function certificatesIn(blocks: readonly PemBlock[]): readonly X509Certificate[] {
  const found = blocks.filter(({ label }) => /^(X509 |TRUSTED )?CERTIFICATE$/.test(label))
  if (found.length === 0) throw invalidBundle(`found no certificate${hintFor(blocks)}`)
  return found.map((block, index) => {
    try {
      return new X509Certificate(derOf(block))
    } catch {
      throw invalidBundle(`certificate ${index + 1} of ${found.length} is damaged`)
    }
  })
}

function hintFor(blocks: readonly PemBlock[]): string {
  if (blocks.some(({ label }) => label === 'PKCS7'))
    return '; convert the PKCS #7 file with: openssl pkcs7 -print_certs -in FILE'
  if (blocks.some(({ label }) => label.endsWith('CERTIFICATE REQUEST')))
    return ', only a certificate request; use the certificate that the authority issued for it'
  return '; add the certificate chain to the secret, or list a second secret that contains it'
}

/** Returns the only private key in the blocks. */
export function privateKeyIn(blocks: readonly PemBlock[]): KeyObject {
  const [key, ...others] = blocks.filter(({ label }) => label.endsWith('PRIVATE KEY')).map(keyOf)
  if (!key)
    throw invalidBundle(
      'found no private key; add the key to the secret, or list a second secret that contains it',
    )
  if (others.some(other => !other.equals(key)))
    throw invalidBundle("found several private keys; include only the certificate's key")
  return key
}

function keyOf(block: PemBlock): KeyObject {
  if (block.label.startsWith('ENCRYPTED') || block.body.includes(',ENCRYPTED'))
    throw invalidBundle(
      'the private key is encrypted; remove its passphrase with: openssl pkey -in KEY -out plain.key',
    )
  const type = KEY_FORMATS[block.label]
  if (!type) throw invalidBundle(`${block.label} is not supported; use an RSA or ECDSA key in PEM`)
  try {
    return createPrivateKey({ key: derOf(block), format: 'der', type })
  } catch {
    throw invalidBundle('the private key is damaged')
  }
}

/** Also accepts line breaks that are written as "\n", as in a value that was copied from JSON. */
function derOf({ body }: PemBlock): Buffer {
  return Buffer.from(body.replaceAll(/\\[rn]/g, ''), 'base64')
}

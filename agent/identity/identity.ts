// Stores a node's identity on disk. The key and its certificate share one file, so that a crash
// cannot leave them mismatched. The cluster's root certificates are in a second file.
import { type KeyObject, X509Certificate, createPrivateKey, generateKeyPair } from 'node:crypto'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { identityOf, type CertifiedRole } from '../../proto/certificate.ts'
import type { ClientTrust } from '../../proto/tls.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'

const NODE_FILE = 'node.pem'
const ROOT_FILE = 'root.pem'
const OWNER_ONLY = 0o600
const CERTIFICATE_PEM = /-----BEGIN CERTIFICATE-----[\s\S]*?-----END CERTIFICATE-----/g
const KEY_PEM = /-----BEGIN (ENCRYPTED )?PRIVATE KEY-----[\s\S]*?-----END \1?PRIVATE KEY-----/

export interface Identity {
  readonly nodeId: string
  readonly clusterId: string
  readonly role: CertifiedRole
  readonly keyPem: string
  /**
   * The node's certificate in PEM format. During a root CA rotation, it is followed by the
   * certificate that chains its issuer to the current root.
   */
  readonly certificatePem: string
  /** The cluster's root certificates. There are two during a root CA rotation, otherwise one. */
  readonly rootPems: readonly string[]
  readonly notBeforeMs: number
  readonly expiresAtMs: number
}

/**
 * Builds an identity from a key, its certificate and the root certificates.
 * @param parsed parts that the caller has already parsed
 * @throws StatusError DataLoss if they do not match
 */
export function identityFrom(
  parts: {
    readonly keyPem: string
    readonly certificatePem: string
    readonly rootPems: readonly string[]
  },
  parsed?: { readonly key: KeyObject; readonly roots: ReadonlyMap<string, X509Certificate> },
): Identity {
  try {
    const certificate = new X509Certificate(parts.certificatePem)
    const subject = identityOf(certificate)
    if (!subject) throw new Error('the certificate is not a node certificate')
    if (!certificate.checkPrivateKey(parsed?.key ?? createPrivateKey(parts.keyPem))) {
      throw new Error('the certificate does not match the private key')
    }
    const roots = parts.rootPems.map(pem => parsed?.roots.get(pem) ?? new X509Certificate(pem))
    if (!roots.some(root => certificate.verify(root.publicKey))) {
      throw new Error("the certificate was not issued by the cluster's root CA")
    }
    return { ...subject, ...parts }
  } catch (cause) {
    throw new StatusError('DataLoss', `the node's identity is corrupt: ${messageOf(cause)}`, {
      cause,
    })
  }
}

/**
 * Reads the identity in `directory`. Returns undefined if the node has no identity.
 * @param lock the 32-byte encryption key, required if the identity was saved with one
 * @throws StatusError DataLoss if the files are corrupt; the message includes the directory and the
 * remedy
 */
export async function loadIdentity(
  fs: Fs,
  directory: string,
  lock?: Uint8Array,
): Promise<Identity | undefined> {
  const node = await readText(fs, join(directory, NODE_FILE))
  if (node === undefined) return undefined
  const roots = await readText(fs, join(directory, ROOT_FILE))
  try {
    return identityFrom({
      keyPem: decryptKey(KEY_PEM.exec(node), lock),
      certificatePem: (node.match(CERTIFICATE_PEM) ?? []).join('\n'),
      rootPems: roots?.match(CERTIFICATE_PEM) ?? [],
    })
  } catch (cause) {
    throw new StatusError(
      'DataLoss',
      `${messageOf(cause)} (${directory}); restore the directory from a backup, or leave the cluster and join again. To leave, run: skein swarm leave --force`,
      { cause },
    )
  }
}

/**
 * Writes the identity to files that only their owner can read. The root certificates are written
 * first, because the identity is considered to exist as soon as the file with the node's key and
 * certificate exists.
 * @param lock a 32-byte key with which to encrypt the private key; if omitted, the private key is
 * stored unencrypted
 */
export async function saveIdentity(
  fs: Fs,
  directory: string,
  identity: Identity,
  lock?: Uint8Array,
): Promise<void> {
  const roots = `${identity.rootPems.join('\n')}\n`
  await fs.write(join(directory, ROOT_FILE), roots, OWNER_ONLY)
  const node = `${encryptKey(identity.keyPem, lock)}\n${identity.certificatePem}\n`
  await fs.write(join(directory, NODE_FILE), node, OWNER_ONLY)
}

/** Returns the root in `rootPems` that issued a certificate, if any. */
export function issuingRoot(
  certificatePem: string,
  rootPems: readonly string[],
): string | undefined {
  const certificate = new X509Certificate(certificatePem)
  return rootPems.find(pem => certificate.verify(new X509Certificate(pem).publicKey))
}

/** Deletes the identity, after which the node no longer belongs to a cluster. */
export async function removeIdentity(fs: Fs, directory: string): Promise<void> {
  await fs.remove(join(directory, NODE_FILE))
  await fs.remove(join(directory, ROOT_FILE))
}

/** Creates a private key: ECDSA P-256, PKCS #8 PEM. */
export async function createKey(): Promise<string> {
  return (await createParsedKey()).keyPem
}

/** Like createKey(), but also returns the key object, which takes a millisecond to parse again. */
export async function createParsedKey(): Promise<{ key: KeyObject; keyPem: string }> {
  const { privateKey: key } = await promisify(generateKeyPair)('ec', { namedCurve: 'prime256v1' })
  return { key, keyPem: key.export({ type: 'pkcs8', format: 'pem' }).toString().trim() }
}

/** Returns the certificate, key and root certificates that the node uses as a TLS client. */
export function trustOf(identity: Identity): ClientTrust {
  const { rootPems, certificatePem, keyPem, clusterId } = identity
  return { rootPems, certificatePem, keyPem, clusterId }
}

/** Encrypts a PKCS #8 key with AES-256 (RFC 8018). The passphrase is derived from `lock`. */
function encryptKey(keyPem: string, lock: Uint8Array | undefined): string {
  if (lock === undefined) return keyPem
  const cipher = { cipher: 'aes-256-cbc', passphrase: passphraseOf(lock) }
  const key = createPrivateKey(keyPem).export({ type: 'pkcs8', format: 'pem', ...cipher })
  return key.toString().trim()
}

function decryptKey(found: RegExpExecArray | null, lock: Uint8Array | undefined): string {
  const [pem = '', isEncrypted] = found ?? []
  if (isEncrypted === undefined) return pem
  if (lock === undefined)
    throw new Error("the node's private key is encrypted, but no decryption key is available")
  const key = createPrivateKey({ key: pem, passphrase: passphraseOf(lock) })
  return key.export({ type: 'pkcs8', format: 'pem' }).toString().trim()
}

const passphraseOf = (lock: Uint8Array): string => Buffer.from(lock).toString('base64')

async function readText(fs: Fs, path: string): Promise<string | undefined> {
  const bytes = await fs.read(path)
  return bytes && decodeUtf8(bytes)
}

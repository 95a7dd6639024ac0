// Stores the return key, which lets a host that has left a cluster rejoin it as the same node.
import { X509Certificate, createPrivateKey } from 'node:crypto'
import { join } from 'node:path'
import { type CertificateIdentity, identityOf } from '../../proto/certificate.ts'
import { type ReturnKey, delegateReturn } from '../../proto/former-node.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'
import { type Identity, createKey } from './identity.ts'

const FILE = 'former-node.json'
const OWNER_ONLY = 0o600

/**
 * A return key, which lets a host rejoin the cluster as the same node, together with that node's
 * identity.
 */
export type FormerNode = ReturnKey & CertificateIdentity

export async function formerNodeOf(identity: Identity): Promise<FormerNode> {
  const { nodeId, clusterId, role, notBeforeMs, expiresAtMs } = identity
  const key = delegateReturn(identity, await createKey())
  return { ...key, nodeId, clusterId, role, notBeforeMs, expiresAtMs }
}

/**
 * Replaces the host's return key, which lets it rejoin the cluster as the same node, with a new key
 * for `identity`.
 */
export async function saveReturnKey(fs: Fs, dataDir: string, identity: Identity): Promise<void> {
  const key = delegateReturn(identity, await createKey())
  await fs.write(join(dataDir, FILE), JSON.stringify(key), OWNER_ONLY)
}

/** Loads the host's return key. Returns undefined if the key is missing or corrupt. */
export async function loadReturnKey(fs: Fs, dataDir: string): Promise<FormerNode | undefined> {
  const bytes = await fs.read(join(dataDir, FILE))
  if (!bytes) return undefined
  try {
    const { keyPem, certificatePem, delegation } = JSON.parse(decodeUtf8(bytes)) as ReturnKey
    createPrivateKey(keyPem)
    const identity = identityOf(new X509Certificate(certificatePem))
    if (!identity || typeof delegation !== 'string') return undefined
    return { keyPem, certificatePem, delegation, ...identity }
  } catch {
    return undefined
  }
}

export function removeReturnKey(fs: Fs, dataDir: string): Promise<void> {
  return fs.remove(join(dataDir, FILE))
}

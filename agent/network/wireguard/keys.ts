import type { Clock } from '../../../runtime/clock.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { Log } from '../../../runtime/log.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { isKey, publicKeyOf } from './key.ts'

interface StoredKeys {
  readonly privateKey: string
  /** Creation time of the key, in Unix milliseconds. */
  readonly madeAtMs: number
  /**
   * The next key. Its public key has been announced to the managers but does not appear in their
   * endpoint tables yet. Empty if no rotation is in progress.
   */
  readonly nextPrivateKey: string
}

export interface KeysDeps {
  readonly fs: Fs
  readonly clock: Clock
  readonly log: Log
  /** Path of the key file, which has mode 0600. */
  readonly path: string
  /** Age after which the key is replaced. */
  readonly maxAgeMs: number
  readonly newPrivateKey: () => string
}

/**
 * Manages the node's WireGuard private key, which never leaves the node. During a rotation, the new
 * public key is first announced to the managers. The node switches to the new key once it appears
 * in the managers' tables, which is also when the other nodes start using it.
 */
export class WireguardKeys {
  readonly #deps: KeysDeps
  #keys: StoredKeys | undefined
  /** The most recently announced key pair. It is cached because it stays the same for weeks. */
  #announced = { privateKey: '', publicKey: '' }

  constructor(deps: KeysDeps) {
    this.#deps = deps
  }

  /**
   * Returns the public key to announce to the managers. Generates a new key if there is no key yet
   * or the current key is too old.
   */
  async announced(): Promise<string> {
    const { clock, log, maxAgeMs, newPrivateKey } = this.#deps
    const keys = (this.#keys ??= await this.#load())
    const ageMs = clock.now() - keys.madeAtMs
    if (keys.nextPrivateKey === '' && (ageMs >= maxAgeMs || ageMs < -maxAgeMs)) {
      await this.#store({ ...keys, nextPrivateKey: newPrivateKey() })
      log.info('network: rotating the WireGuard key', { ageMs })
    }
    const privateKey = this.#keys.nextPrivateKey || this.#keys.privateKey
    if (this.#announced.privateKey !== privateKey)
      this.#announced = { privateKey, publicKey: publicKeyOf(privateKey) }
    return this.#announced.publicKey
  }

  /**
   * Returns the private key that is in use.
   * @param listed the node's public key in the managers' tables, or empty if there is none yet
   */
  async current(listed: string): Promise<string> {
    const keys = (this.#keys ??= await this.#load())
    if (keys.nextPrivateKey !== '' && publicKeyOf(keys.nextPrivateKey) === listed) {
      const madeAtMs = this.#deps.clock.now()
      await this.#store({ privateKey: keys.nextPrivateKey, madeAtMs, nextPrivateKey: '' })
      this.#deps.log.info('network: WireGuard key rotation complete', {})
    }
    return this.#keys.privateKey
  }

  async #load(): Promise<StoredKeys> {
    const { fs, log, path, clock, newPrivateKey } = this.#deps
    const bytes = await fs.read(path)
    const stored = bytes === undefined ? undefined : parseKeys(bytes)
    if (stored !== undefined) return stored
    // A lost key can simply be regenerated, because the new public key is distributed to the other
    // nodes.
    if (bytes !== undefined)
      log.error('WireGuard key file is corrupt, generating a new key', { file: path })
    const made = { privateKey: newPrivateKey(), madeAtMs: clock.now(), nextPrivateKey: '' }
    await this.#store(made)
    return made
  }

  async #store(keys: StoredKeys): Promise<void> {
    await this.#deps.fs.write(this.#deps.path, JSON.stringify(keys), 0o600)
    this.#keys = keys
  }
}

function parseKeys(bytes: Uint8Array): StoredKeys | undefined {
  const stored = asObject(tryParseJson(decodeUtf8(bytes)))
  const { privateKey, madeAtMs, nextPrivateKey } = stored
  if (typeof privateKey !== 'string' || !isKey(privateKey)) return undefined
  return {
    privateKey,
    madeAtMs: typeof madeAtMs === 'number' ? madeAtMs : 0,
    nextPrivateKey:
      typeof nextPrivateKey === 'string' && isKey(nextPrivateKey) ? nextPrivateKey : '',
  }
}

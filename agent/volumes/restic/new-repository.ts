// Minimal scrypt parameters. `restic init` picks parameters that make every later command spend
// about half a second on key derivation, which would also lengthen each container pause. That cost
// would protect nothing here, because the password is either public or random. Repository format:
// https://restic.readthedocs.io/en/stable/100_references.html#repository-format
import { createCipheriv, hash, scryptSync } from 'node:crypto'
import type { Random } from '../../../runtime/random.ts'
import { DEFAULT_PASSWORD } from '../../../services/backup/password.ts'

const CHEAP = { N: 2, r: 1, p: 1 }
/**
 * All nodes use the same chunker polynomial, so that later backups are deduplicated against a
 * copied backup.
 */
const CHUNKER_POLYNOMIAL = '3da3358b4dc173'

export interface NewRepository {
  /**
   * File contents by path in the repository. `config` comes last, because it marks the repository
   * as complete.
   */
  readonly files: ReadonlyMap<string, Buffer>
  /** Encrypts a value for storage as a JSON file in this repository. */
  seal(value: object): Buffer
}

/** The output of `restic cat masterkey`. The values are in base64. */
export interface MasterKey {
  readonly encrypt: string
  readonly mac: { readonly k: string; readonly r: string }
}

/** Creates the files of an empty restic repository that uses the default password. */
export function newRepository(random: Random): NewRepository {
  const part = (count: number): string => Buffer.from(random.bytes(count)).toString('base64')
  const masterKey = { encrypt: part(32), mac: { k: part(16), r: part(16) } }
  const id = Buffer.from(random.bytes(32)).toString('hex')
  const config = { version: 2, id, chunker_polynomial: CHUNKER_POLYNOMIAL }
  return repositoryWithKey(random, DEFAULT_PASSWORD, masterKey, config)
}

export function repositoryWithKey(
  random: Random,
  password: string,
  masterKey: MasterKey,
  config: object,
): NewRepository {
  const { encrypt, mac } = masterKey
  const master = Buffer.concat([encrypt, mac.k, mac.r].map(part => Buffer.from(part, 'base64')))
  const seal = (value: object): Buffer => sealed(master, Buffer.from(random.bytes(16)), value)
  const files = new Map([keyFile(random, password, masterKey), ['config', seal(config)]])
  return { files, seal }
}

/** Returns the file that opens a repository with the password. */
export function keyFile(
  random: Random,
  password: string,
  masterKey: MasterKey,
): readonly [path: string, content: Buffer] {
  const bytes = (count: number): Buffer => Buffer.from(random.bytes(count))
  const salt = bytes(64)
  const data = sealed(scryptSync(password, salt, 64, CHEAP), bytes(16), masterKey)
  const fields = { ...CHEAP, salt: salt.toString('base64'), data: data.toString('base64') }
  const key = Buffer.from(JSON.stringify({ kdf: 'scrypt', ...fields }))
  return [`keys/${hash('sha256', key)}`, key]
}

/**
 * Encrypts with AES-256-CTR and authenticates with Poly1305-AES. Poly1305 is implemented here
 * because Node.js offers it only in combination with ChaCha20.
 */
function sealed(key: Buffer, nonce: Buffer, value: object): Buffer {
  const cipher = createCipheriv('aes-256-ctr', key.subarray(0, 32), nonce)
  const text = cipher.update(JSON.stringify(value))
  const pad = createCipheriv('aes-128-ecb', key.subarray(32, 48), null).update(nonce)
  const r = littleEndian(key.subarray(48)) & 0x0ffffffc0ffffffc0ffffffc0fffffffn
  let sum = 0n
  for (let at = 0; at < text.length; at += 16) {
    const block = Buffer.concat([text.subarray(at, at + 16), Buffer.of(1)])
    sum = ((sum + littleEndian(block)) * r) % (2n ** 130n - 5n)
  }
  const mac = BigInt.asUintN(128, sum + littleEndian(pad))
  return Buffer.concat([
    nonce,
    text,
    Buffer.from(mac.toString(16).padStart(32, '0'), 'hex').reverse(),
  ])
}

function littleEndian(bytes: Buffer): bigint {
  return BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`)
}

// Decrypts files with the `sops` program. The plaintext exists only in memory.
import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FileDecryptor } from '../../services/compose/stack.ts'
import { HIDDEN } from '../../services/permissions/field.ts'
import { fileEncryptionOf, undecryptable } from '../../services/format/ciphertext.ts'
import { type SopsFormat, sopsFormatOf } from '../../services/format/sops.ts'
import { decodeText } from '../../services/format/text-file.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/** Long enough to enter a passphrase or to touch a hardware key. */
const TIMEOUT_MS = 60_000
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024
const REASON_LENGTH_MAX = 250
/** Shorter values are too likely to be ordinary words of a message. */
const CONCEALED_LENGTH_MIN = 5
const EXIT_INVALID_VALUE = [24, 25]
const EXIT_MAC_MISMATCH = 51
/**
 * A file names the servers that hold its key, which `sops` would contact with this machine's
 * identity. A proxy on port 0 makes those requests fail.
 */
const NO_KEY_SERVERS = Object.fromEntries(
  ['HTTP_PROXY', 'HTTPS_PROXY', 'VAULT_PROXY_ADDR'].map(name => [name, 'http://127.0.0.1:0']),
)

/** Decrypts each file once, however often a command parses it. */
export class SopsDecryptor implements FileDecryptor {
  readonly #env: NodeJS.ProcessEnv
  readonly #timeoutMs: number
  /** By ciphertext. */
  readonly #plaintexts = new Map<string, Buffer>()

  constructor({ decryptionEnv }: Pick<CommandContext, 'decryptionEnv'>, timeoutMs = TIMEOUT_MS) {
    this.#env = { ...process.env, ...(decryptionEnv && { ...NO_KEY_SERVERS, ...decryptionEnv }) }
    this.#timeoutMs = timeoutMs
  }

  /** @throws Failure that names the file and the cause */
  decrypt(name: string, bytes: Uint8Array, remedy = ''): Uint8Array {
    const file = name === '-' ? 'standard input' : name
    const format = sopsFormatOf(bytes, name)
    const tool = format === undefined ? fileEncryptionOf(bytes) : undefined
    if (tool !== undefined) throw new Failure(`${file} ${undecryptable(tool)}${remedy}`)
    if (format === undefined) return bytes
    const text = decodeText(bytes)
    const known = this.#plaintexts.get(text)
    if (known !== undefined) return known
    // sops rejects a BOM or CRLF that was added after the encryption, and requires an earlier one.
    const first = this.#run(format, text)
    const mayRetry = first.status !== 0 && !first.error && !Buffer.from(text).equals(bytes)
    const last = mayRetry ? this.#run(format, bytes) : first
    if (last.status !== 0 || last.error) {
      throw new Failure(`cannot decrypt ${file} with SOPS: ${this.#reasonOf(first)}${remedy}`)
    }
    this.#plaintexts.set(text, last.stdout)
    return last.stdout
  }

  conceal(message: string): string {
    let shown = message
    for (const [ciphertext, bytes] of this.#plaintexts) {
      const plaintext = bytes.toString('utf8')
      const isSecret = (part: string): boolean =>
        plaintext.includes(part) && !ciphertext.includes(part)
      // A message may quote a part of a line, which may contain quotes, or a whole value.
      for (const quoted of [/"(.+)"(?=: )/gs, /"(.+)"/gs, /"([^"]+)"/g])
        shown = shown.replaceAll(quoted, (all, part: string) =>
          isSecret(part) ? `"${HIDDEN}"` : all,
        )
      for (const value of valuesIn(plaintext))
        if (shown.includes(value) && isSecret(value)) shown = shown.replaceAll(value, HIDDEN)
    }
    return shown
  }

  /** Uses `--decrypt` and a file, because older versions have no `decrypt` command and no stdin. */
  #run(format: SopsFormat, ciphertext: string | Uint8Array): SpawnSyncReturns<Buffer> {
    const directory = mkdtempSync(join(tmpdir(), 'skein-sops-'))
    try {
      const path = join(directory, 'encrypted')
      writeFileSync(path, ciphertext)
      return spawnSync(
        'sops',
        ['--decrypt', '--input-type', format, '--output-type', format, path],
        {
          env: this.#env,
          stdio: ['ignore', 'pipe', 'pipe'],
          timeout: this.#timeoutMs,
          killSignal: 'SIGKILL',
          maxBuffer: OUTPUT_BYTES_MAX,
        },
      )
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  }

  #reasonOf({ error, status, signal, stderr }: SpawnSyncReturns<Buffer>): string {
    const code = (error as NodeJS.ErrnoException | undefined)?.code
    if (code === 'ENOENT') return 'sops is not installed; install it from https://getsops.io'
    if (code === 'ETIMEDOUT') return `sops did not finish within ${this.#timeoutMs / 1_000} s`
    if (error) return error.message
    // This message of sops contains a hash of the plaintext.
    if (status === EXIT_MAC_MISMATCH) return 'the file was changed without sops (MAC mismatch)'
    // These quote the value or line that was added, which may be a password.
    if (
      EXIT_INVALID_VALUE.includes(status ?? 0) ||
      /unmarshal|invalid dotenv|^yaml: /i.test(stderr.toString())
    )
      return 'the file was changed without sops; restore it, and make the change with: sops FILE'
    const text = stderr
      .toString('utf8')
      .replaceAll(/AGE-SECRET-KEY-\w+/gi, HIDDEN)
      .replaceAll(/^ *(?:- )?\| |Group \d+: FAILED|Recovery failed because[^]*/gm, '')
      .replace(/^Failed to get the data key.*/m, 'no available key opens it:')
      .replaceAll(/\s+/g, ' ')
      .trim()
    if (text === '') return `sops ended with ${signal ?? `exit code ${status}`}`
    return text.length > REASON_LENGTH_MAX ? `${text.slice(0, REASON_LENGTH_MAX)}…` : text
  }
}

/** Returns what follows the key on each line, longest first. */
function valuesIn(text: string): readonly string[] {
  return text
    .split('\n')
    .map(line => line.trim().replace(/^(?:- )?(?:(?:export )?"?[\w.-]+"? *(?:=|: ) *)?/, ''))
    .map(value => value.replace(/^(["'])(.*)\1,?$/, '$2'))
    .filter(value => value.length >= CONCEALED_LENGTH_MIN)
    .toSorted((a, b) => b.length - a.length)
}

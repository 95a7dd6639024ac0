// Remembers the digests of a project's large files on this machine, so that an unchanged dump or
// model is read only once. It only saves time: without it, a deploy decides the same.
import { hash } from 'node:crypto'
import type { Stats } from 'node:fs'
import { Readable } from 'node:stream'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { userCachePath } from '../../code-cache.ts'
import type { CommandContext } from '../../context.ts'

/** A smaller file is hashed about as fast as its entry is loaded. */
const FILE_BYTES_MIN = 16 * 1024
/** File systems round times, so a recent file can change again without getting a new one. */
const SETTLED_MS = 3_000

export class DigestCache {
  readonly #context: CommandContext
  readonly #path: string | undefined
  readonly #used = new Map<string, string>()
  #stored: Readonly<Record<string, unknown>> | undefined
  #isChanged = false

  /** @param project identifies the files that are read together */
  constructor(context: CommandContext, project: string) {
    const name = `inputs-${hash('sha256', project).slice(0, 16)}.json`
    this.#context = context
    // A Git link has a new checkout every time.
    this.#path = context.attempt ? undefined : userCachePath(context.env, name)
  }

  /** No program can set a file's change time, so the key changes even if `mtime` is restored. */
  digestOf({ dev, ino, size, mtimeMs, ctimeMs }: Stats, read: () => string): string {
    if (size < FILE_BYTES_MIN || this.#path === undefined) return read()
    if (this.#context.clock.now() - ctimeMs < SETTLED_MS) return read()
    const key = `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`
    const stored = (this.#stored ??= this.#load(this.#path))[key]
    const digest = typeof stored === 'string' ? stored : read()
    this.#isChanged ||= digest !== stored
    this.#used.set(key, digest)
    return digest
  }

  /** Keeps only the entries that this command has used. A failure costs only time. */
  async save(): Promise<void> {
    if (!this.#isChanged || this.#path === undefined) return
    const chunks = Readable.from([Buffer.from(JSON.stringify(Object.fromEntries(this.#used)))])
    await this.#context
      .writePrivateFile(this.#path, chunks, { createDirectory: true })
      .catch(() => undefined)
  }

  #load(path: string): Readonly<Record<string, unknown>> {
    try {
      return asObject(tryParseJson(decodeUtf8(this.#context.readFileSync(path))))
    } catch {
      return {}
    }
  }
}

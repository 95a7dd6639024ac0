// Stores a node's bundles as STACK/HASH.index and STACK/chunks/HASH. The bundles of a stack share
// their chunks. The index is written first, so that it protects the chunks of an unfinished upload
// from removal. A bundle is complete when all of its chunks exist.
import { join } from 'node:path'
import pLimit from 'p-limit'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { decodeRecords, encodeRecord } from '../../runtime/records.ts'
import {
  BUNDLE_GRACE_MS,
  type ListedBundle,
  bundleKey,
  chunkHashes,
  parseBundleKey,
  requireValidIndex,
} from '../../services/project/bundle-transfer.ts'
import { BUNDLE_LIMITS, bundleHash as sha256 } from '../../services/project/bundle.ts'

const INDEX_FILE = /^([0-9a-f]{64})\.index$/
const CONCURRENT_WRITES = 8

export class BundleStore {
  readonly #fs: Fs
  readonly #clock: Clock
  readonly #root: string
  readonly #openedAtMs: number
  /** When each stored bundle was last written or read (monotonic ms). */
  readonly #usedAtMs = new Map<string, number>()
  /** Prevents an index from being added while a removal decides which chunks are unused. */
  readonly #exclusive = pLimit(1)

  constructor({ fs, clock }: { readonly fs: Fs; readonly clock: Clock }, dataDir: string) {
    this.#fs = fs
    this.#clock = clock
    // Like images, bundles must outlive the agent's directory, which a cluster restore removes.
    this.#root = join(dataDir, 'bundles')
    this.#openedAtMs = clock.monotonic()
  }

  /** Lists the bundles of one stack, or of all stacks. */
  async list(only = ''): Promise<ListedBundle[]> {
    const listed: ListedBundle[] = []
    for (const stack of await this.#fs.list(this.#root)) {
      if (only !== '' && stack !== only) continue
      const stored = await this.#storedChunks(stack)
      for (const key of await this.#keysOf(stack))
        listed.push({ key, isComplete: await this.#isComplete(key, stored) })
    }
    return listed
  }

  async has(key: string): Promise<boolean> {
    return this.#isComplete(key, await this.#storedChunks(parseBundleKey(key).stack))
  }

  /**
   * Stores an index and the chunks that follow it.
   * @returns the first position of each chunk that is still missing
   * @throws StatusError InvalidArgument if the content does not match its hashes
   */
  async add(key: string, source: AsyncIterable<Uint8Array>): Promise<number[]> {
    const { stack } = parseBundleKey(key)
    const records = decodeRecords(source, BUNDLE_LIMITS.chunkBytes)
    const batch = new Map<string, Uint8Array>()
    const flush = async (): Promise<void> => {
      await Promise.all(
        [...batch].map(([hash, data]) => this.#fs.write(this.#chunkPath(stack, hash), data)),
      )
      batch.clear()
      this.#touch(key)
    }
    try {
      const positions = await this.#addIndex(key, (await records.next()).value ?? new Uint8Array())
      const stored = await this.#storedChunks(stack)
      for await (const chunk of records) {
        const hash = sha256(chunk)
        if (!positions.has(hash)) throw mismatch()
        if (!stored.has(hash)) batch.set(hash, chunk)
        stored.add(hash)
        if (batch.size === CONCURRENT_WRITES) await flush()
      }
      await flush()
      return [...positions].flatMap(([hash, position]) => (stored.has(hash) ? [] : [position]))
    } finally {
      await records.return()
    }
  }

  /** Yields a bundle in the form that add() accepts. */
  async *export(key: string): AsyncGenerator<Uint8Array, void, undefined> {
    const index = await this.index(key)
    yield encodeRecord(index)
    for (const hash of new Set(chunkHashes(index))) yield encodeRecord(await this.chunk(key, hash))
  }

  /** @throws StatusError NotFound */
  async index(key: string): Promise<Uint8Array> {
    const index = await this.#readIndex(key)
    if (index) return index
    throw new StatusError('NotFound', `this node does not have project files ${key}`)
  }

  /** @throws StatusError DataLoss if the chunk is damaged; the bundle is then incomplete */
  async chunk(key: string, hash: string): Promise<Uint8Array> {
    const path = this.#chunkPath(parseBundleKey(key).stack, hash)
    this.#touch(key)
    const data = await this.#fs.read(path)
    if (data && sha256(data) === hash) return data
    if (data) await this.#fs.remove(path)
    throw new StatusError('DataLoss', `the stored copy of project files ${key} is damaged`)
  }

  /** Removes a bundle, unless it was used recently, for example by a deploy that is in progress. */
  remove(key: string): Promise<void> {
    return this.#exclusive(async () => {
      const { stack } = parseBundleKey(key)
      const idleMs = this.#clock.monotonic() - (this.#usedAtMs.get(key) ?? this.#openedAtMs)
      if (idleMs < BUNDLE_GRACE_MS) return
      this.#usedAtMs.delete(key)
      const others = (await this.#keysOf(stack)).filter(other => other !== key)
      if (others.length === 0) return this.#fs.remove(join(this.#root, stack))
      const used = new Set<string>()
      for (const other of others)
        for (const hash of chunkHashes((await this.#readIndex(other)) ?? new Uint8Array()))
          used.add(hash)
      // A chunk that is being written has a suffix after its hash.
      for (const name of await this.#storedChunks(stack))
        if (!used.has(name.split('.')[0] ?? '')) await this.#fs.remove(this.#chunkPath(stack, name))
      await this.#fs.remove(this.#indexPath(key))
    })
  }

  /** @returns the first position of each chunk, by hash */
  async #addIndex(key: string, index: Uint8Array): Promise<ReadonlyMap<string, number>> {
    requireValidIndex(index)
    if (sha256(index) !== parseBundleKey(key).hash) throw mismatch()
    await this.#exclusive(async () => {
      if (!(await this.#readIndex(key))) await this.#fs.write(this.#indexPath(key), index)
      this.#touch(key)
    })
    const positions = new Map<string, number>()
    for (const [position, hash] of chunkHashes(index).entries())
      if (!positions.has(hash)) positions.set(hash, position)
    return positions
  }

  async #readIndex(key: string): Promise<Uint8Array | undefined> {
    const { hash } = parseBundleKey(key)
    const index = await this.#fs.read(this.#indexPath(key))
    return index && sha256(index) === hash ? index : undefined
  }

  async #isComplete(key: string, stored: ReadonlySet<string>): Promise<boolean> {
    const index = await this.#readIndex(key)
    return index !== undefined && chunkHashes(index).every(hash => stored.has(hash))
  }

  async #keysOf(stack: string): Promise<string[]> {
    const names = await this.#fs.list(join(this.#root, stack))
    return names
      .flatMap(name => INDEX_FILE.exec(name)?.[1] ?? [])
      .map(hash => bundleKey(stack, hash))
  }

  async #storedChunks(stack: string): Promise<Set<string>> {
    return new Set(await this.#fs.list(this.#chunkPath(stack, '')))
  }

  #indexPath(key: string): string {
    return join(this.#root, `${key}.index`)
  }

  #chunkPath(stack: string, hash: string): string {
    return join(this.#root, stack, 'chunks', hash)
  }

  #touch(key: string): void {
    this.#usedAtMs.set(key, this.#clock.monotonic())
  }
}

function mismatch(): StatusError {
  const message =
    'the project files do not match their hashes; they may have changed during the upload'
  return new StatusError('InvalidArgument', message)
}

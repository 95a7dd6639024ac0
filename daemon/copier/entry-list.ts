// Lists of millions of entries, which are read in order and never held as objects.
import { closeSync, openSync, readSync } from 'node:fs'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { type ListedEntry, parseEntry } from '../../agent/volumes/local-copy/listing.ts'

const BLOCK_BYTES = 64 * 1024
const COMPRESSION = {
  params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 },
}

/** Stores its entries in compressed blocks. */
export class EntryList {
  readonly #blocks: string[]
  #pending = ''

  /** @param text the result of toString() */
  constructor(text = '') {
    this.#blocks = text === '' ? [] : text.split(' ')
  }

  add({ line }: ListedEntry): void {
    this.#pending += `${line}\0`
    if (this.#pending.length >= BLOCK_BYTES) this.#compress()
  }

  *[Symbol.iterator](): Generator<ListedEntry> {
    for (const line of this.lines()) yield parseEntry(line)
  }

  *lines(): Generator<string, undefined> {
    this.#compress()
    for (const block of this.#blocks) {
      const text = zstdDecompressSync(Buffer.from(block, 'base64')).toString('latin1')
      yield* text.slice(0, -1).split('\0')
    }
  }

  toString(): string {
    this.#compress()
    return this.#blocks.join(' ')
  }

  #compress(): void {
    if (this.#pending === '') return
    const block = zstdCompressSync(Buffer.from(this.#pending, 'latin1'), COMPRESSION)
    this.#blocks.push(block.toString('base64'))
    this.#pending = ''
  }
}

/** Returns the lines of a file that listTree() has written. */
export function* readListing(file: string): Generator<string, undefined> {
  const [descriptor, buffer] = [openSync(file, 'r'), Buffer.allocUnsafe(BLOCK_BYTES)]
  let rest = ''
  try {
    for (let length: number; (length = readSync(descriptor, buffer)) > 0;) {
      const lines = (rest + buffer.toString('latin1', 0, length)).split('\0')
      rest = lines.pop() ?? ''
      yield* lines
    }
  } finally {
    closeSync(descriptor)
  }
}

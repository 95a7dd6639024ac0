// Packs project files into a bundle. The same files give the same bundle on every machine, and
// chunks end at entries, so that an edit changes few chunks.
import { createHash } from 'node:crypto'
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import tar, { type Header } from 'tar-stream'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import type { FileOwner } from '../../../runtime/private-files.ts'
import { type TreeEntryKind, readOnlyOwner } from '../../../services/compose/objects/file-owners.ts'
import type { FileTree } from '../../../services/compose/objects/file-tree.ts'
import { BUNDLE_LIMITS, type Bundle } from '../../../services/project/bundle.ts'
import { Failure } from '../../failure.ts'

const BLOCK_BYTES = 512
const END_BYTES = 2 * BLOCK_BYTES
/** A file of this size or more gets its own chunks. */
const LARGE_BYTES = 256 * 1024
/** The largest user or group ID that tar-stream can write without an extended header. */
const HEADER_ID_MAX = 0o777777
/** tar-stream replaces a mode of 0 with a default. It does not write this bit. */
const MODE_IS_SET = 0o100000
const AS_DATA = 'if the path is not part of the project, set "kind: data" for it in x-skein.paths'

interface Entry {
  /** The absolute path on this machine. */
  readonly path: string
  readonly header: Partial<Header> & { readonly name: string; readonly size: number }
}

/** Produces a chunk. Content is read again when it is needed, instead of being held in memory. */
type ReadChunk = () => Promise<Buffer>

/**
 * @param isWritable whether a task writes to its copy, and therefore needs the original owners
 * @throws Failure if a file cannot be read or changes
 */
export async function packBundle(
  tree: FileTree,
  isWritable: boolean,
  interrupt: AbortSignal,
): Promise<Bundle> {
  const chunks = [...chunksOf(entriesOf(tree, isWritable))]
  const hashes: Buffer[] = []
  for (const read of chunks) {
    hashes.push(sha256(await read()))
    await setImmediate()
    if (interrupt.aborted) throw new StatusError('Cancelled', 'interrupted')
  }
  return {
    index: Buffer.concat(hashes),
    async chunk(position) {
      const [read, hash] = [chunks[position], hashes[position]]
      if (!read || !hash) throw new StatusError('Internal', `the bundle has no chunk ${position}`)
      const data = await read()
      if (!sha256(data).equals(hash)) throw changed(tree.root)
      return data
    },
  }
}

function entriesOf({ root, files, entries }: FileTree, isWritable: boolean): readonly Entry[] {
  const entry = (
    path: string,
    local: FileOwner,
    rest: Partial<Header> & { readonly type: TreeEntryKind },
  ): Entry => {
    const owner = isWritable ? local : readOnlyOwner(local, rest.type)
    const { uid, gid } = owner
    const pax = Math.max(uid, gid) > HEADER_ID_MAX && { pax: { uid: `${uid}`, gid: `${gid}` } }
    const name = path.slice(root.length + 1) || '.'
    const mode = (owner.mode & 0o1777) | MODE_IS_SET
    return { path, header: { name, size: 0, mode, uid, gid, mtime: new Date(0), ...pax, ...rest } }
  }
  return [
    ...entries.map(({ path, linkTarget: linkname, ...owner }) =>
      entry(path, owner, linkname === '' ? { type: 'directory' } : { type: 'symlink', linkname }),
    ),
    ...[...files].map(([path, file]) => entry(path, file, { type: 'file', size: file.sizeBytes })),
  ].toSorted((a, b) => (a.path < b.path ? -1 : 1))
}

function* chunksOf(entries: readonly Entry[]): Generator<ReadChunk> {
  const { chunkBytes } = BUNDLE_LIMITS
  let [group, groupBytes]: [Entry[], number] = [[], 0]
  for (const entry of entries) {
    const { name, linkname, size } = entry.header
    const isLarge = size >= LARGE_BYTES
    // Leave room for an extended header.
    const bytes =
      3 * BLOCK_BYTES + padded(Buffer.byteLength(name + (linkname ?? ''))) + padded(size)
    if (group.length > 0 && (isLarge || groupBytes + bytes > chunkBytes || sha256(name)[0] === 0)) {
      yield smallEntries(group)
      group = []
      groupBytes = 0
    }
    if (!isLarge) {
      group.push(entry)
      groupBytes += bytes
      continue
    }
    yield () => headerOf(entry)
    for (let start = 0; start < size; start += chunkBytes)
      yield async () => readPadded(entry, start, Math.min(chunkBytes, size - start))
  }
  if (group.length > 0) yield smallEntries(group)
  yield async () => Buffer.alloc(END_BYTES)
}

function smallEntries(entries: readonly Entry[]): ReadChunk {
  return async () => {
    const pack = tar.pack()
    for (const entry of entries) {
      const header = { ...entry.header }
      if (header.type !== 'file') pack.entry(header)
      else pack.entry(header, readPadded(entry, 0, header.size).subarray(0, header.size))
    }
    pack.finalize()
    const parts: Buffer[] = []
    for await (const part of pack) parts.push(part as Buffer)
    return Buffer.concat(parts).subarray(0, -END_BYTES)
  }
}

/** Returns everything that tar-stream writes before an entry's content. */
async function headerOf({ header }: Entry): Promise<Buffer> {
  const [pack, content] = [tar.pack(), Buffer.alloc(1)]
  const entry = pack.entry({ ...header })
  // The entry is abandoned after its first byte.
  entry.on('error', () => undefined)
  entry.write(content)
  const parts: Buffer[] = []
  for await (const part of pack) {
    if (part === content) break
    parts.push(part as Buffer)
  }
  return Buffer.concat(parts)
}

/** Reads part of a file, and pads it to whole blocks. Synchronous calls are several times faster. */
function readPadded({ path, header }: Entry, start: number, length: number): Buffer {
  const data = Buffer.alloc(padded(length))
  let file: number | undefined
  try {
    file = openSync(path, 'r')
    const isComplete = readSync(file, data, 0, length, start) === length
    if (isComplete && fstatSync(file).size === header.size) return data
  } catch (cause) {
    throw new Failure(`cannot read project files: ${messageOf(cause)}`, { cause, next: [AS_DATA] })
  } finally {
    if (file !== undefined) closeSync(file)
  }
  throw changed(path)
}

function changed(path: string): Failure {
  return new Failure(`${path} changed during the deploy`, { next: ['deploy again', AS_DATA] })
}

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
const sha256 = (data: Buffer | string): Buffer => createHash('sha256').update(data).digest()

// Unpacks a bundle. The archive comes from a user and the agent runs as root, so no path is trusted
// and no symbolic link is followed.
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import tar, { type Header } from 'tar-stream'
import { abortable } from '../../runtime/abort.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import type { FileAttributes, PinnedFile } from '../../runtime/pinned-file.ts'
import { BUNDLE_LIMITS } from '../../services/project/bundle.ts'
import { isSeedPath, pathKey } from '../../services/project/seed.ts'
import type { IdOffset } from '../executor/files.ts'
import { openChild, type VolumeTree } from '../volumes/volume-tree.ts'

const ID_MAX = 2 ** 32 - 2
const EMPTY = new Uint8Array()

export interface UnpackTarget {
  readonly tree: VolumeTree
  /** The name that the bundle's root gets in `tree`. */
  readonly name: string
  readonly idOffset: IdOffset
  /** The files' modification time. Web servers derive cache validators from it. */
  readonly nowMs: number
}

/** A path inside a bundle at which something else is mounted. */
export interface BundleMountPoint {
  readonly path: string
  readonly isFile: boolean
}

/** @throws StatusError InvalidArgument if the archive is not a valid bundle, or its source's error */
export async function unpackBundle(
  archive: AsyncIterable<Uint8Array>,
  target: UnpackTarget,
  signal: AbortSignal,
): Promise<void> {
  const entries = tar.extract()
  const failed = new AbortController()
  const fed = pipeline(Readable.from(archive, { highWaterMark: 1 }), entries, { signal })
  fed.catch((error: unknown) => failed.abort(error))
  let [count, bytes] = [0, 0]
  for await (const entry of entries) {
    bytes += entry.header.size
    if (
      ++count > BUNDLE_LIMITS.entries ||
      !(entry.header.size >= 0 && bytes <= BUNDLE_LIMITS.bytes)
    )
      throw invalid(entry.header, 'exceeds the size limit')
    await addEntry(target, entry.header, contentOf(entry, failed.signal))
    entry.resume()
  }
  await fed
  if (count === 0) throw new StatusError('InvalidArgument', 'the archive of project files is empty')
}

/** Creates a missing mount point, which the engine cannot do in a read-only mount. */
export async function addMountPoint(
  { tree, name, idOffset, nowMs }: UnpackTarget,
  { path, isFile }: BundleMountPoint,
): Promise<void> {
  const attributes = { ...idOffset, mode: 0o755, mtimeUs: nowMs * 1_000 }
  const parent = await tree.parentOf(`${name}/${pathKey(Buffer.from(path))}`, () => attributes)
  if (parent.kind !== 'found' || (await parent.directory.factsOf(parent.name))) return
  if (isFile) await parent.directory.create(parent.name, EMPTY, { ...attributes, mode: 0o644 })
  else await (await openChild(parent.directory, parent.name, attributes))?.close()
}

/** An entry whose archive fails before the entry is read never reports the error to its reader. */
async function* contentOf(
  entry: AsyncIterable<unknown>,
  failed: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const parts = entry[Symbol.asyncIterator]()
  for (;;) {
    const part = await abortable(parts.next(), failed, () => toStatusError(failed.reason))
    if (part.done) return
    yield part.value as Uint8Array
  }
}

async function addEntry(
  target: UnpackTarget,
  header: Header,
  content: AsyncIterable<Uint8Array>,
): Promise<void> {
  const key = header.name === '.' ? '' : pathKey(Buffer.from(header.name))
  if (!isSeedPath(key)) throw invalid(header, 'is not a normalized relative path')
  const parent = await target.tree.parentOf(key === '' ? target.name : `${target.name}/${key}`)
  if (parent.kind !== 'found') throw invalid(header, 'is not inside a directory of the archive')
  const { directory, name } = parent
  const attributes = attributesOf(header, target)
  if (header.type === 'file') return writeFile(directory, name, content, attributes)
  if (header.size > 0) throw invalid(header, 'is not a file but has content')
  if (header.type === 'directory') return (await openChild(directory, name, attributes))?.close()
  // The engine would resolve a link at the root on the host.
  if (header.type !== 'symlink' || key === '')
    throw invalid(header, `has the unsupported type ${header.type}`)
  await directory.makeLink(name, Buffer.from(header.linkname ?? ''))
  await directory.setLinkAttributes(name, attributes)
}

async function writeFile(
  directory: PinnedFile,
  name: string,
  content: AsyncIterable<Uint8Array>,
  attributes: Required<FileAttributes>,
): Promise<void> {
  let isCreated = false
  for await (const part of content) {
    await (isCreated ? directory.append(name, part) : directory.create(name, part, attributes))
    isCreated = true
  }
  if (!isCreated) await directory.create(name, EMPTY, attributes)
}

function attributesOf(header: Header, { idOffset, nowMs }: UnpackTarget): Required<FileAttributes> {
  const extended = header.pax as Readonly<Record<string, string>> | null | undefined
  const idOf = (field: 'uid' | 'gid'): number => {
    const id = Number(extended?.[field] ?? header[field])
    if (Number.isInteger(id) && id >= 0 && id + idOffset[field] <= ID_MAX)
      return id + idOffset[field]
    throw invalid(header, `has an invalid ${field}`)
  }
  return { uid: idOf('uid'), gid: idOf('gid'), mode: header.mode & 0o1777, mtimeUs: nowMs * 1_000 }
}

function invalid({ name }: Header, problem: string): StatusError {
  const shown = JSON.stringify(name.slice(0, 200))
  return new StatusError('InvalidArgument', `invalid project files: ${shown} ${problem}`)
}

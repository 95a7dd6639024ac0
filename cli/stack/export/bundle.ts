// Downloads and unpacks large project files.
import { Readable } from 'node:stream'
import tar from 'tar-stream'
import { StatusError } from '../../../runtime/errors.ts'
import { decodeRecords } from '../../../runtime/records.ts'
import { chunkHashes } from '../../../services/project/bundle-transfer.ts'
import { BUNDLE_LIMITS, bundleHash } from '../../../services/project/bundle.ts'
import type { ProjectDirectory } from './directory.ts'

/** @param records the bundle as a node exports it */
export async function unpackProjectFiles(
  records: AsyncIterable<Uint8Array>,
  hash: string,
  directory: ProjectDirectory,
  root: string,
): Promise<void> {
  const entries = tar.extract()
  const archive = Readable.from(archiveOf(records, hash), { objectMode: false })
  // An entry whose archive fails does not report the error to its reader.
  const failed = new Promise<never>((_, reject) => archive.once('error', reject))
  const unpack = async (): Promise<void> => {
    for await (const entry of entries) {
      const { name, type, linkname, mode, pax } = entry.header
      const { uid, gid } = { ...entry.header, ...(pax as object | undefined) }
      const owner = { mode, uid: Number(uid), gid: Number(gid) }
      const path = name === '.' ? root : `${root}/${name}`
      if (type === 'file') await directory.addFile(path, entry as AsyncIterable<Uint8Array>, owner)
      else if (type === 'directory') await directory.addDirectory(path, owner)
      // The engine would resolve a link at the root on the host.
      else if (type === 'symlink' && name !== '.') await directory.addLink(path, linkname ?? '')
      else throw damaged()
      entry.resume()
    }
  }
  archive.pipe(entries)
  try {
    await Promise.race([unpack(), failed])
  } finally {
    archive.destroy()
  }
}

/** A node sends a chunk only once, even if the archive contains it several times. */
async function* archiveOf(
  source: AsyncIterable<Uint8Array>,
  hash: string,
): AsyncGenerator<Uint8Array> {
  const records = decodeRecords(source, BUNDLE_LIMITS.chunkBytes)
  const next = async (expected: string): Promise<Uint8Array> => {
    const { value } = await records.next()
    if (!value || bundleHash(value) !== expected) throw damaged()
    return value
  }
  const hashes = chunkHashes(await next(hash))
  const lastUse = new Map(hashes.map((each, position) => [each, position]))
  const repeated = new Map<string, Uint8Array>()
  for (const [position, each] of hashes.entries()) {
    const chunk = repeated.get(each) ?? (await next(each))
    if (lastUse.get(each) === position) repeated.delete(each)
    else repeated.set(each, chunk)
    yield chunk
  }
}

const damaged = (): StatusError => new StatusError('DataLoss', 'the project files are damaged')

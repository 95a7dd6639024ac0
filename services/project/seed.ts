// Limits and validation for seeding a volume with files. Shared by the client, the managers and the
// agent.
import {
  type SeedBatch,
  type SeedChunk,
  type SeedEntry,
  type SeedHistory,
  v1,
} from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { pluralize } from '../format/counted.ts'

export const SeedKind = v1.SeedEntry.Kind
export const SeedState = v1.SeedReport.State
export type SeedState = (typeof SeedState)[keyof typeof SeedState]

/** Maximum number of files listed in a message. */
export const LISTED_FILES = 3

export const SEED_LIMITS = {
  /** Maximum number of files, directories and symlinks per volume. */
  entries: 250_000,
  /** Maximum total length of all paths in a volume. */
  totalPathBytes: 32 * 2 ** 20,
  pathBytes: 4_095,
  nameBytes: 255,
  batchEntries: 1_000,
  /** Maximum size of the paths and contents in one batch, or of the data in one chunk. */
  batchBytes: 2 ** 20,
} as const

const HASH = /^[0-9a-f]{64}$/
const STAMP = /^[\w.:-]{0,100}$/
/** The largest valid user or group ID. chown(2) interprets 2^32 - 1 as "leave unchanged". */
const ID_MAX = 2 ** 32 - 2

/**
 * Converts a path to a string with one character per byte, because file names are not always valid
 * UTF-8.
 */
export function pathKey(path: Uint8Array): string {
  return Buffer.from(path.buffer, path.byteOffset, path.length).toString('latin1')
}

export function keyBytes(key: string): Buffer {
  return Buffer.from(key, 'latin1')
}

/** Formats a path key for use in messages. */
export function keyText(key: string): string {
  return keyBytes(key).toString('utf8') || '.'
}

/** Returns the key of a path's parent directory. The key of the root directory is `''`. */
export function parentKey(key: string): string {
  return key.slice(0, Math.max(0, key.lastIndexOf('/')))
}

/** Whether a path is `directory` itself or is below it. */
export function isKeyWithin(key: string, directory: string): boolean {
  return directory === '' || key === directory || key.startsWith(`${directory}/`)
}

/** Formats a number of files with the first few names, such as `5 files (a, b, c, …)`. */
export function describeFiles(names: readonly string[], count = names.length): string {
  const listed = names.slice(0, LISTED_FILES).map(name => sanitizeLine(name))
  return `${pluralize(count, 'file')} (${listed.join(', ')}${count > listed.length ? ', …' : ''})`
}

/**
 * Returns `mode`, made executable or not to match `wanted`. Like Git, a deploy ignores the other
 * bits, which depend on the client's umask.
 */
export function withExecutableBit(mode: number, wanted: number): number {
  if ((mode & 0o100) === (wanted & 0o100)) return mode
  return wanted & 0o100 ? mode | 0o100 | ((mode & 0o044) >> 2) : mode & ~0o111
}

/** Whether the path consists only of ordinary file names, so that it cannot escape the volume. */
export function isSeedPath(key: string): boolean {
  if (key === '') return true
  const isName = (name: string): boolean =>
    !['', '.', '..'].includes(name) && name.length <= SEED_LIMITS.nameBytes
  return key.length <= SEED_LIMITS.pathBytes && !key.includes('\0') && key.split('/').every(isName)
}

/** Whether a rollback has yet to restore a volume's files. */
export function isReverting(history: SeedHistory | null | undefined): boolean {
  return typeof history?.revertTo === 'number'
}

/** Clears the set-user-ID and set-group-ID bits of a regular file. */
export function withoutSetId(entry: SeedEntry): SeedEntry {
  return entry.kind === SeedKind.FILE ? { ...entry, mode: entry.mode & ~0o6000 } : entry
}

/** Validates a batch of volume seed entries. @throws StatusError InvalidArgument */
export function validateSeedBatch({ entries }: SeedBatch): void {
  const { batchEntries, batchBytes } = SEED_LIMITS
  if (entries.length > batchEntries)
    throw invalid(`a batch has ${entries.length} entries (limit ${batchEntries})`)
  const bytes = entries.reduce((sum, { path, data }) => sum + path.length + data.length, 0)
  if (bytes > batchBytes) throw invalid(`a batch has ${bytes} bytes (limit ${batchBytes})`)
  const seen = new Set<string>()
  for (const entry of entries) {
    const key = pathKey(entry.path)
    const problem = seen.has(key) ? 'appears twice in a batch' : problemOf(key, entry)
    if (problem) throw invalid(`${JSON.stringify(keyText(key).slice(0, 200))} ${problem}`)
    seen.add(key)
  }
}

/** Validates a chunk of volume seed data. @throws StatusError InvalidArgument */
export function validateSeedChunk({ hash, data }: SeedChunk): void {
  if (!HASH.test(hash)) throw invalid('the chunk hash is not a SHA-256 digest')
  if (data.length > SEED_LIMITS.batchBytes)
    throw invalid(`a chunk has ${data.length} bytes (limit ${SEED_LIMITS.batchBytes})`)
}

function problemOf(key: string, entry: SeedEntry): string | undefined {
  const { kind, mode, uid, gid, hash, size, data } = entry
  if (!isSeedPath(key)) return 'is not a valid path inside the volume'
  if (!Object.values(SeedKind).includes(kind)) return 'is not a file, directory or symbolic link'
  if (key === '' && kind !== SeedKind.DIRECTORY) return 'must be a directory'
  if (mode > 0o7777 || uid > ID_MAX || gid > ID_MAX) return 'has an invalid mode or owner'
  if (!STAMP.test(entry.stamp)) return 'has an invalid stamp'
  const hasContent = kind === SeedKind.FILE || kind === SeedKind.SYMLINK
  if (hasContent ? !HASH.test(hash) : hash !== '' || size !== 0) return 'has an invalid hash'
  if (data.length > 0 && data.length !== size)
    return 'has content that does not match its declared size'
  if (kind === SeedKind.SYMLINK && (size === 0 || size > SEED_LIMITS.pathBytes || data.includes(0)))
    return 'has an invalid link target'
  return undefined
}

function invalid(problem: string): StatusError {
  return new StatusError('InvalidArgument', `seed: ${problem}`)
}

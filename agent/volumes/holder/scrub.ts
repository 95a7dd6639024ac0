// Finds damage in a repository that this node stores. The disk is local, so this reads far more
// than the node that writes the backups could verify over the network.
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { tryParseJson } from '../../../runtime/json.ts'
import { damagedFiles, listFiles, type ResticFile } from '../restic/files.ts'
import type { ResticProcess } from '../restic/process.ts'

/** Every file is read within this time. */
const ROTATION_MS = 24 * 3_600_000
/** Each scrub reads at least this much older data. */
const MIN_BYTES = 64 * 2 ** 20
/** The nonce and MAC of an encrypted file. restic crashes if a file is shorter. */
const SEAL_BYTES = 32
const PROGRESS_FILE = 'scrubbed.json'

interface ScrubProgress {
  readonly atMs: number
  /** The rotation continues after the file with this ID. */
  readonly lastId: string
}

/** Checks the structure, the files that changed since the last scrub, and a share of the others. */
export async function isIntact(fs: Fs, restic: ResticProcess, readsAll: boolean): Promise<boolean> {
  if (!(await canOpen(fs, restic))) return false
  const path = `${restic.repository}/${PROGRESS_FILE}`
  const stored = tryParseJson(decodeUtf8(await fs.read(path)))
  const last = { atMs: 0, lastId: '', ...(stored as Partial<ScrubProgress> | undefined) }
  const atMs = restic.clock.now()
  const files = (await listFiles(restic, restic.repository)).filter(
    file => !file.path.endsWith(`/locks/${file.id}`),
  )
  const older = nextFiles(files, last.lastId, readsAll ? 1 : (atMs - last.atMs) / ROTATION_MS)
  const changed = files.filter(({ modifiedAtMs }) => modifiedAtMs >= last.atMs)
  if ((await damagedFiles(restic, [...new Set([...changed, ...older])])).length > 0) return false
  if (!(await succeeds(restic, ['check', '--no-lock']))) return false
  const progress: ScrubProgress = { atMs, lastId: older.at(-1)?.id ?? '' }
  await fs.write(path, JSON.stringify(progress))
  return true
}

/** Whether the repository's key and configuration are intact. */
export async function canOpen(fs: Fs, restic: ResticProcess): Promise<boolean> {
  const keys = await listFiles(restic, `${restic.repository}/keys`)
  if ((await damagedFiles(restic, keys)).length === keys.length) return false
  const config = await fs.read(`${restic.repository}/config`)
  return (config?.length ?? 0) > SEAL_BYTES && succeeds(restic, ['cat', 'config', '--no-lock'])
}

/** Returns the files after `lastId`, wrapping around, that make up a share of the total size. */
export function nextFiles<File extends Pick<ResticFile, 'id' | 'bytes'>>(
  files: readonly File[],
  lastId: string,
  share: number,
): readonly File[] {
  let leftBytes = Math.max(MIN_BYTES, share * files.reduce((sum, { bytes }) => sum + bytes, 0))
  return files
    .toSorted((a, b) => Number(a.id <= lastId) - Number(b.id <= lastId) || (a.id < b.id ? -1 : 1))
    .filter(({ bytes }) => (leftBytes -= bytes) + bytes >= 0)
}

/**
 * Runs restic, and returns false if it fails because of damage.
 * @throws StatusError for any other failure, which must not make a backup count as lost
 */
export async function succeeds(restic: ResticProcess, args: readonly string[]): Promise<boolean> {
  try {
    await restic.run(args)
    return true
  } catch (error) {
    if (toStatusError(error).reason === 'repository-damaged') return false
    throw error
  }
}

// Builds a good repository from a damaged one. The new repository has the same key, so intact files
// are hard-linked instead of copied, and snapshots keep their IDs.
import type { Fs } from '../../../runtime/fs.ts'
import { damagedFiles, listFiles, removeFiles } from '../restic/files.ts'
import { DEFAULT_PASSWORD } from '../../../services/backup/password.ts'
import { type ResticProcess } from '../restic/process.ts'
import { canOpen, succeeds } from './scrub.ts'

/**
 * Script that hard-links the files of the repository $1 into $2. The links form a consistent copy,
 * because restic never modifies a file and always writes data before the index and snapshot that
 * reference it.
 */
export const LINK_FILES = `mkdir -p "$2" && for name in config keys snapshots index data; do
  if [ -e "$1/$name" ]; then cp -al "$1/$name" "$2/" || exit; fi
done`
/**
 * Makes the repository $2 equal to $1. It adds files before it removes any, so an interruption
 * loses nothing.
 */
const REPLACE_FILES = `cd "$1" && mkdir -p data index snapshots && for name in data index snapshots; do
  cp -alf "$name" "$2/" && sync -f "$2" || exit
done && cd "$2" && find snapshots index data -type f | while read -r file; do
  [ -e "$1/$file" ] || rm "$file" || exit
done`

export interface SalvageOptions {
  /** The repository that contains the snapshots to recover. It is not changed. */
  readonly from: string
  readonly snapshots: readonly string[]
  /** An unused path on the same file system. */
  readonly scratch: string
}

export interface SalvagedRepository {
  readonly directory: string
  /** IDs of the snapshots that cannot be restored completely. */
  readonly lost: readonly string[]
  /** Replaces the content of the original repository. */
  apply(): Promise<void>
}

/**
 * Combines the intact files of a repository with whatever can be read from `from`.
 * @returns undefined if the repository's key or configuration is damaged
 */
export async function salvage(
  fs: Fs,
  restic: ResticProcess,
  { from, snapshots, scratch }: SalvageOptions,
): Promise<SalvagedRepository | undefined> {
  const source = restic.local(`${scratch}/source`)
  const target = restic.local(`${scratch}/target`, { RESTIC_FROM_PASSWORD: DEFAULT_PASSWORD })
  // The source keeps its damaged packs, because most of the blobs in them are still readable.
  if (!(await reindex(fs, source, from, /\/(index|keys|snapshots)\/\w+$/))) return undefined
  if (!(await reindex(fs, target, restic.repository, /./))) return undefined
  const readable = await fs.list(`${source.repository}/snapshots`)
  const lost: string[] = []
  for (const id of snapshots)
    if (!readable.includes(id) || !(await recover(fs, source.repository, target, id))) lost.push(id)
  await target.run(['check', '--no-lock'])
  const directory = target.repository
  const apply = async (): Promise<void> => {
    await restic.script('repairing backups', REPLACE_FILES, [directory, restic.repository])
  }
  return { directory, lost, apply }
}

/** Links a repository without its damaged files that match `checked`. False if it is unreadable. */
async function reindex(
  fs: Fs,
  restic: ResticProcess,
  original: string,
  checked: RegExp,
): Promise<boolean> {
  const { repository } = restic
  await restic.script('linking backups', LINK_FILES, [original, repository])
  const files = (await listFiles(restic, repository)).filter(({ path }) => checked.test(path))
  await removeFiles(restic, await damagedFiles(restic, files))
  if (!(await canOpen(fs, restic))) return false
  await restic.run(['rebuild-index'])
  return true
}

/** Leaves the snapshot in the target only if the target has, or can get, all of its data. */
async function recover(
  fs: Fs,
  source: string,
  target: ResticProcess,
  id: string,
): Promise<boolean> {
  const directory = `${target.repository}/snapshots`
  const isComplete = async (): Promise<boolean> => {
    await fs.write(`${directory}/${id}`, (await fs.read(`${source}/snapshots/${id}`)) ?? '')
    if (await succeeds(target, ['stats', '--mode=raw-data', '--no-lock', id])) return true
    await fs.remove(`${directory}/${id}`)
    return false
  }
  if (await isComplete()) return true
  const before = new Set(await fs.list(directory))
  const isCopied = await succeeds(target, ['copy', '--no-lock', '--from-repo', source, id])
  for (const name of await fs.list(directory))
    if (!before.has(name)) await fs.remove(`${directory}/${name}`)
  // restic silently skips blobs that the source's index does not list.
  return isCopied && isComplete()
}

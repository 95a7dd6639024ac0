// Manages the files of a local repository or cache. restic names each after its SHA-256.
import { basename } from 'node:path'
import type { ResticProcess } from './process.ts'

const ID = /^[\da-f]{64}$/
const LIST = String.raw`[ ! -d "$1" ] || find "$1" -type f -printf '%s %T@ %p\0'`
/** Exit code 123 means that a file could not be read. It is then missing from the output. */
const HASH = 'xargs -0r sha256sum -z -- || [ $? = 123 ]'

export interface ResticFile {
  readonly id: string
  readonly path: string
  readonly bytes: number
  readonly modifiedAtMs: number
}

/** Lists the files under a directory, which need not exist. */
export async function listFiles(
  restic: ResticProcess,
  directory: string,
): Promise<readonly ResticFile[]> {
  const lines = (await restic.script('listing files', LIST, [directory])).split('\0')
  return lines.flatMap(line => {
    const [, bytes, seconds, path = ''] = /^(\d+) (\S+) (.*)$/s.exec(line) ?? []
    const file = { path, bytes: Number(bytes), modifiedAtMs: Number(seconds) * 1_000 }
    return ID.test(basename(path)) ? { ...file, id: basename(path) } : []
  })
}

/** Returns the files that cannot be read, or whose content does not match their name. */
export async function damagedFiles(
  restic: ResticProcess,
  files: readonly ResticFile[],
): Promise<readonly ResticFile[]> {
  const hashed = await restic.script('checking files', HASH, [], { input: pathsOf(files) })
  const lines = new Set(hashed.split('\0'))
  return files.filter(({ id, path }) => !lines.has(`${id}  ${path}`))
}

export async function removeFiles(
  restic: ResticProcess,
  files: readonly Pick<ResticFile, 'path'>[],
): Promise<void> {
  if (files.length > 0)
    await restic.script('removing files', 'xargs -0 rm -f --', [], { input: pathsOf(files) })
}

/** Removes cached files of replaced repositories, and those that a power failure has damaged. */
export async function validateCache(restic: ResticProcess, repositoryId: string): Promise<void> {
  if (!restic.cache) return
  const { deps, metadata } = restic.cache
  for (const name of await deps.fs.list(metadata))
    if (name !== repositoryId) await deps.fs.remove(`${metadata}/${name}`)
  await removeFiles(restic, await damagedFiles(restic, await listFiles(restic, metadata)))
}

/** Removes deleted snapshots from the cache, which restic 0.14 does only for its own deletions. */
export async function evictSnapshots(
  restic: ResticProcess,
  kept: ReadonlySet<string>,
): Promise<void> {
  if (!restic.cache) return
  const stale = (await listFiles(restic, restic.cache.metadata)).filter(
    ({ id, path }) => path.endsWith(`/snapshots/${id.slice(0, 2)}/${id}`) && !kept.has(id),
  )
  await removeFiles(restic, stale)
}

function pathsOf(files: readonly Pick<ResticFile, 'path'>[]): string {
  return files.map(({ path }) => `${path}\0`).join('')
}

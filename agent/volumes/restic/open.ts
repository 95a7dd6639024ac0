import { hash } from 'node:crypto'
import type { KnownRepository, VolumeBackup } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { validateCache } from './files.ts'
import { keyFile, type MasterKey } from './new-repository.ts'
import { DEFAULT_PASSWORD, OWN_PASSWORD } from '../../../services/backup/password.ts'
import { isRemoteLocation } from '../../../services/backup/repository.ts'
import { LIST_MS, REQUEST_MS, type ResticProcess, type RunOptions } from './process.ts'

const MAX_KNOWN = 16
const THIRD_RETRY = /(retrying after.*\n.*){3}/
/** Filesystem types that multiple hosts can mount, as printed by stat(1). */
const SHARED = /^(nfs|cifs|smb|fuse|ceph|v9fs|gfs|ocfs|lustre|gpfs|afs)/
/**
 * Prints the hostname, and the type of the filesystem that contains (or would contain) the
 * directory $1. In Skein's image, also prints whether that is the container's own filesystem.
 */
const DESCRIBE = `uname -n; d=$1; until [ -e "$d" ]; do d=$(dirname "$d"); done; stat -f -c %T "$d" || exit
if [ "\${SKEIN_HOST_ROOT:-/}" != / ] && [ "$(stat -L -c %d%m "$d")" = "$(stat -c %d%m /)" ]; then echo unmounted; fi`
/** Replaces the key of the repository $1 with the file $2. It has a valid key at all times. */
const REPLACE_KEY = `cd "$1" && umask 077 && old=$(ls keys) && cat > new-key && sync new-key &&
mv new-key "$2" && sync keys && rm -f "keys/$old"`

export type RepositoryHistory = Pick<VolumeBackup, 'knownRepositories' | 'newRepository'>

/**
 * Opens the repository and verifies that it is the same one that earlier backups used. Creates the
 * repository if this is the first backup.
 * @returns the updated list of known repositories, with this one last
 * @throws StatusError if the repository cannot be opened, has disappeared, or was replaced
 */
export async function openRepository(
  restic: ResticProcess,
  { knownRepositories: known, newRepository }: RepositoryHistory,
): Promise<readonly KnownRepository[]> {
  const { location, aliases } = await locate(restic)
  const others = known.filter(each => !aliases.includes(each.location))
  const expected = newRepository ? undefined : known.findLast(each => !others.includes(each))?.id
  const remedy = 'To start over without the earlier backups, run one backup with --new-repository'
  let id = await repositoryId(restic)
  if (id === undefined && expected !== undefined)
    throw new StatusError(
      'FailedPrecondition',
      `the backup repository ${restic.name} is missing; check that its disk or share is mounted. ${remedy}`,
    )
  if (id === undefined) {
    await create(restic)
    id = await repositoryId(restic)
    if (id === undefined)
      throw new StatusError('Internal', `${restic.name} is missing after it was created`)
  }
  if (expected !== undefined && id !== expected)
    throw new StatusError(
      'FailedPrecondition',
      `${restic.name} is not the repository that earlier backups used (ID ${id.slice(0, 8)}, expected ${expected.slice(0, 8)}); check that the correct disk or share is mounted. ${remedy}`,
    )
  await validateCache(restic, id)
  return [...others, { location, id }].slice(-MAX_KNOWN)
}

/**
 * A directory with the public password gets a key that is cheap to derive (see new-repository.ts).
 * @throws StatusError FailedPrecondition if a remote repository would get the public password
 */
async function create(restic: ResticProcess): Promise<void> {
  const { cache, repository, hasDefaultPassword } = restic
  if (hasDefaultPassword && isRemoteLocation(repository))
    throw new StatusError(
      'FailedPrecondition',
      `${restic.name} would be a new repository, which needs its own password; give the destination a secret that contains ${OWN_PASSWORD}, after changing the password of its other repositories with: restic key passwd`,
    )
  await restic.run(['init'], { limitMs: LIST_MS })
  if (!cache || !hasDefaultPassword) return
  const printed = await restic.run(['cat', 'masterkey', '--no-lock'], { limitMs: REQUEST_MS })
  const [name, key] = keyFile(cache.deps.random, DEFAULT_PASSWORD, JSON.parse(printed) as MasterKey)
  const options = { input: String(key), limitMs: REQUEST_MS }
  await restic.script('replacing the key', REPLACE_KEY, [repository, name], options)
}

/**
 * Returns the repository's ID, or undefined if the repository does not exist.
 * @throws StatusError for any other failure
 */
export async function repositoryId(
  restic: ResticProcess,
  options: RunOptions = {},
): Promise<string | undefined> {
  const limits = { ...options, limitMs: REQUEST_MS, giveUpOn: THIRD_RETRY }
  try {
    const config = await restic.run(['cat', 'config', '--no-lock'], limits)
    return (JSON.parse(config) as { readonly id?: string }).id ?? ''
  } catch (error) {
    if (error instanceof StatusError && error.code === 'NotFound') return undefined
    throw error
  }
}

/**
 * Returns the key that identifies the repository's location. A local directory counts as a
 * different location on each host. If the directory used to be on a network filesystem, it must
 * contain the same repository on all hosts, so the lookup tries both the host-specific key and the
 * shared key.
 */
async function locate(
  restic: ResticProcess,
): Promise<{ readonly location: string; readonly aliases: readonly string[] }> {
  const { repository, name } = restic
  const shared = digest(name)
  if (!repository.startsWith('/')) return { location: shared, aliases: [shared] }
  const limit = { limitMs: REQUEST_MS }
  const facts = await restic.script(`access to ${name}`, DESCRIBE, [repository], limit)
  const [host, type = '', isUnmounted] = facts.split('\n')
  if (isUnmounted)
    throw new StatusError(
      'FailedPrecondition',
      `${name} is inside the daemon's container, so its backups would be lost with it; mount the directory from the host`,
    )
  const local = digest(`${host}:${name}`)
  return { location: SHARED.test(type) ? shared : local, aliases: [shared, local] }
}

function digest(text: string): string {
  return hash('sha256', text).slice(0, 16)
}

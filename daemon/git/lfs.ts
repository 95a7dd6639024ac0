// Replaces the Git LFS pointers of one repository with their content.
// @see https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md
import { stat } from 'node:fs/promises'
import { onAbort } from '../../runtime/abort.ts'
import { sleep } from '../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { shellCommand } from '../../runtime/shell-script.ts'
import { parseGitUrl } from '../../services/git/url.ts'
import { removeTree, treeBytes } from './directory.ts'
import { requirePrograms } from './mounts.ts'
import { relatedRemotes, withPublicRoots } from './related-remotes.ts'
import { type GitWorkspace, type WorkRepository, configEntries } from './workspace.ts'

const FIND_USE = `git grep --cached -l -F filter=lfs -- ':/*.gitattributes' || test $? = 1`
const READ_CONFIG = 'test ! -e "$1" || git config --file="$1" --no-includes --list -z'
const URL_KEY = /^(?:lfs\.url|remote\..+\.lfsurl)$/
/**
 * Unlike `git lfs checkout`, this fails if a file is incomplete. A pointer with an extension stays,
 * because its object is not the file's content.
 */
const COPY = `while test $# != 0; do
  if test -f "$2" && test ! -h "$2" && ! grep -q ^ext- "$2"; then cat "$1" > "$2" || exit 255; fi
  shift 2
done`
const MEASURE_EVERY_MS = 500
/** For the logs of git-lfs, and for the two directories of each object. */
const SLACK_BYTES = { fixed: 2 ** 20, perFile: 8192 } as const

interface LfsFile {
  readonly name: string
  readonly oid: string
  readonly size: number
}

/**
 * Afterwards, each file is either complete or still a pointer, which the CLI rejects.
 * @returns why files could not be fetched
 */
export async function fetchLfsFiles(
  workspace: GitWorkspace,
  repository: WorkRepository,
): Promise<StatusError | undefined> {
  const { home, root } = repository
  if ((await workspace.run(home, shellCommand(FIND_USE))) === '') return undefined
  let files: readonly LfsFile[] = []
  let failure: StatusError | undefined
  try {
    requirePrograms('git-lfs')
    const listing = await workspace.run(home, shellCommand(READ_CONFIG, `${root}/.lfsconfig`))
    const config = configEntries(listing)
    files = await reserveFiles(workspace, repository, config)
    if (files.length > 0) await download(workspace, repository, config, files)
  } catch (error) {
    if (workspace.signal.aborted) throw error
    failure = toStatusError(error)
  }
  let pairs = ''
  for (const { name, oid, size } of files) {
    // git-lfs moves an object here after it has verified the hash.
    const object = `${home}/.git/lfs/objects/${oid.slice(0, 2)}/${oid.slice(2, 4)}/${oid}`
    const stored = await stat(workspace.hostPath(object)).catch(() => undefined)
    if (stored?.size === size) pairs += `${object}\0${root}/${name}\0`
  }
  await workspace.run(home, ['xargs', '-0', '-x', '-n', '32', ...shellCommand(COPY)], pairs)
  await removeTree(workspace.hostPath(`${home}/.git/lfs`))
  return failure
}

/** Returns the files to fetch, whose sizes then count against the limits. */
async function reserveFiles(
  workspace: GitWorkspace,
  repository: WorkRepository,
  config: ReadonlyMap<string, string>,
): Promise<readonly LfsFile[]> {
  const argv = [...gitLfs(repository), 'ls-files', '--json', ...filters(config), 'HEAD']
  const listed = JSON.parse(await workspace.run(repository.home, argv)) as {
    files: LfsFile[] | null
  }
  const files = listed.files ?? []
  await workspace.reserve({ bytes: totalBytes(files), fetchedBytes: objectBytes(files) })
  return files
}

/** git-lfs stores whatever a server sends, so the download is stopped if it grows too large. */
async function download(
  workspace: GitWorkspace,
  repository: WorkRepository,
  config: ReadonlyMap<string, string>,
  files: readonly LfsFile[],
): Promise<void> {
  let { remote } = repository
  // If .lfsconfig names another server, the sandbox gets no credentials at all.
  for (const [key, url] of config) {
    if (!URL_KEY.test(key)) continue
    parseGitUrl(url)
    ;[remote] = relatedRemotes(remote, remote.url, url)
  }
  const maxBytes = objectBytes(files) + SLACK_BYTES.fixed + files.length * SLACK_BYTES.perFile
  const store = workspace.hostPath(`${repository.home}/.git/lfs`)
  const stop = new AbortController()
  const { signal } = stop
  const stopListening = onAbort(workspace.signal, () => stop.abort())
  const argv = [...gitLfs(repository), 'fetch', ...filters(config), 'origin', 'HEAD']
  const fetching = workspace.download(
    { ...repository, remote: withPublicRoots(remote) },
    { argv, fileBytes: maxBytes, signal },
  )
  const measure = async (): Promise<never> => {
    do await sleep(workspace.deps.clock, MEASURE_EVERY_MS, signal)
    while ((await treeBytes(store)) <= maxBytes)
    throw new StatusError('InvalidArgument', 'the server sent more than the pointers declare')
  }
  try {
    await Promise.race([fetching, measure()])
  } finally {
    stopListening()
    stop.abort()
    await Promise.allSettled([fetching])
  }
}

function gitLfs({ home, root, remote }: WorkRepository): readonly string[] {
  const paths = ['-C', root, `--git-dir=${home}/.git`]
  return ['git', ...paths, '-c', `remote.origin.url=${remote.url}`, 'lfs']
}

const filters = (config: ReadonlyMap<string, string>): readonly string[] =>
  ['include', 'exclude'].map(name => `--${name}=${config.get(`lfs.fetch${name}`) ?? ''}`)

const totalBytes = (files: readonly LfsFile[]): number =>
  files.reduce((sum, { size }) => sum + size, 0)

const objectBytes = (files: readonly LfsFile[]): number =>
  totalBytes([...new Map(files.map(file => [file.oid, file])).values()])

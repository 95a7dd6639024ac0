// Fetches one commit and writes its files. The Git directory is beside the files instead of among
// them, so that it is in no build context and no mounted directory.
import { chmod, chown, mkdir, mkdtemp, readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { CheckoutRequest, GitRemote } from '../../manager/git/runner.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { changeTree, removeTree } from './directory.ts'
import { fetchRequested } from './history.ts'
import { mebibytes } from './limits.ts'
import { SANDBOX_ID } from './mounts.ts'
import { type GitRun, gitSandbox, runRemote } from './remote.ts'
import { type SandboxDeps, runSandboxed } from './sandbox.ts'
import { type CommitTree, readTree, tooManyFiles } from './tree.ts'

/** Where a sandbox sees the directory that contains `.git` and the files. */
export const CHECKOUT_MOUNT = '/checkout'
const SUBJECT_CHARACTERS = 200
/** `ident` could multiply the size of a file. */
const INIT = `mkdir "$1" && git init -q --template= && git config core.worktree "$1" &&
mkdir .git/info && echo '* -filter -ident' > .git/info/attributes`

export interface CheckoutDeps extends SandboxDeps {
  readonly directory: string
  /** The disk space that must remain free for the manager's state. */
  readonly minFreeBytes: number
}

export interface CheckedOutCommit extends CommitTree {
  readonly commit: string
  readonly subject: string
  readonly head?: string | undefined
  /** The directory on the host to mount at CHECKOUT_MOUNT. */
  readonly source: string
  /** The directory of the files in a sandbox. */
  readonly root: string
}

export const refOf = (branch: string): string => (branch === '' ? 'HEAD' : `refs/heads/${branch}`)

/** @throws StatusError InvalidArgument if this commit can never be checked out */
export async function checkOut(
  deps: CheckoutDeps,
  remote: GitRemote,
  request: CheckoutRequest,
  signal: AbortSignal,
): Promise<CheckedOutCommit> {
  const { limits } = deps
  await mkdir(deps.directory, { recursive: true, mode: 0o700 })
  const source = await mkdtemp(join(deps.directory, 'attempt-'))
  const root = `${CHECKOUT_MOUNT}/${request.stack}`
  const step = {
    title: 'the checkout',
    limitMs: limits.checkoutMs,
    mounts: [{ source, target: CHECKOUT_MOUNT, isWritable: true }],
    cwd: CHECKOUT_MOUNT,
    fileBytes: limits.checkoutBytes,
    signal,
  }
  const git = (...args: readonly string[]): Promise<string> =>
    runLocal(deps, { ...step, argv: ['git', ...args] })
  try {
    await chmod(source, 0o755)
    await chown(source, SANDBOX_ID, SANDBOX_ID)
    await runLocal(deps, { ...step, argv: ['sh', '-c', INIT, 'sh', root] })
    const fetch = (ref: string, depth: number): Promise<void> =>
      fetchCommit(deps, remote, { ref, depth }, source, step)
    const { revision, head } = await fetchRequested({ fetch, git }, refOf(request.branch), request)
    const [description, listing] = await Promise.all([
      git('log', '-1', '--format=%H%n%s', revision, '--'),
      git('ls-tree', '-r', '-t', '-l', '-z', '--full-tree', revision),
    ]).catch((error: unknown) => {
      throw hasCode(error, 'ResourceExhausted') ? tooManyFiles(limits) : error
    })
    const [commit = '', subject = ''] = description.split('\n')
    const tree = readTree(listing, request.paths, limits)
    if (tree.diskBytes > (await usableBytes(deps))) throw diskFull()
    await git('checkout', '-q', '--force', '--detach', commit)
    // Owners are copied to volumes. Root is the only user that every container has.
    await changeTree('chown', '-hR', '0:0', source)
    const shown = sanitizeLine(subject.slice(0, SUBJECT_CHARACTERS))
    return { ...tree, commit, head, subject: shown, source, root }
  } catch (error) {
    await removeTree(source)
    throw error
  }
}

async function fetchCommit(
  deps: CheckoutDeps,
  remote: GitRemote,
  { ref, depth }: { readonly ref: string; readonly depth: number },
  source: string,
  step: Omit<GitRun, 'argv'>,
): Promise<void> {
  const { fetchedBytes } = deps.limits
  const fileBytes = Math.min(fetchedBytes, await usableBytes(deps))
  if (fileBytes <= 0) throw diskFull()
  const flags = ['-q', `--depth=${depth}`, '--no-tags', '--no-recurse-submodules']
  const argv = ['git', 'fetch', ...flags, '--', remote.url, ref]
  try {
    await runRemote(deps, remote, { ...step, title: 'the fetch', argv, fileBytes })
  } catch (error) {
    const packs = join(source, '.git/objects/pack')
    const files = await Promise.all((await readdir(packs)).map(name => stat(join(packs, name))))
    if (files.every(({ size }) => size < fileBytes)) throw error
    if (fileBytes < fetchedBytes) throw diskFull()
    throw new StatusError(
      'InvalidArgument',
      `the commit's download is larger than ${mebibytes(fetchedBytes)}, the limit for a Git link`,
    )
  }
}

async function runLocal(deps: SandboxDeps, run: GitRun): Promise<string> {
  const { isSuccess, stdout, stderr } = await runSandboxed(deps, { ...run, ...gitSandbox() })
  if (isSuccess) return stdout
  if (stderr.includes('No space left on device')) throw diskFull()
  const [reason = ''] = stderr.slice(0, 300).split('\n')
  throw new StatusError('InvalidArgument', `cannot check out the commit: ${sanitizeLine(reason)}`)
}

async function usableBytes({ directory, minFreeBytes }: CheckoutDeps): Promise<number> {
  const { bavail, bsize } = await statfs(directory)
  return bavail * bsize - minFreeBytes
}

const diskFull = (): StatusError =>
  new StatusError('Unavailable', "the leader's data directory has too little space for the commit")

// Fetches one commit and writes its files. The Git directory is beside the files instead of among
// them, so that it is in no build context and no mounted directory.
import { chmod, chown, mkdir, mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import type { CheckoutRequest, GitRemote } from '../../manager/git/runner.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { UnfetchedContent } from '../../services/git/attempt.ts'
import { changeTree, removeTree } from './directory.ts'
import { fetchRequested } from './history.ts'
import { SANDBOX_ID } from './mounts.ts'
import { fetchReferenced } from './submodules.ts'
import type { CommitTree } from './tree.ts'
import { CHECKOUT_MOUNT, type CheckoutDeps, GitWorkspace } from './workspace.ts'

const SUBJECT_CHARACTERS = 200

export interface CheckedOutCommit extends CommitTree {
  readonly commit: string
  readonly subject: string
  readonly head?: string | undefined
  /** The directory on the host to mount at CHECKOUT_MOUNT. */
  readonly source: string
  /** The directory of the files in a sandbox. */
  readonly root: string
  readonly unfetched: readonly UnfetchedContent[]
}

export const refOf = (branch: string): string => (branch === '' ? 'HEAD' : `refs/heads/${branch}`)

/** @throws StatusError InvalidArgument if this commit can never be checked out */
export async function checkOut(
  deps: CheckoutDeps,
  remote: GitRemote,
  request: CheckoutRequest,
  signal: AbortSignal,
): Promise<CheckedOutCommit> {
  await mkdir(deps.directory, { recursive: true, mode: 0o700 })
  const source = await mkdtemp(join(deps.directory, 'attempt-'))
  const root = `${CHECKOUT_MOUNT}/${request.stack}`
  const workspace = new GitWorkspace(deps, source, signal)
  const repository = { remote, home: CHECKOUT_MOUNT, root }
  const git = (...args: readonly string[]): Promise<string> =>
    workspace.run(CHECKOUT_MOUNT, ['git', ...args])
  const fetch = (ref: string, depth: number): Promise<void> =>
    workspace.fetch(repository, [ref], [`--depth=${depth}`])
  try {
    await chmod(source, 0o755)
    await chown(source, SANDBOX_ID, SANDBOX_ID)
    const ref = refOf(request.branch)
    // A verified commit can be fetched even if its branch is gone.
    const argv = ['git', 'ls-remote', '--', remote.url, ref]
    const listed = request.pin?.isVerified
      ? request.pin.commit
      : await workspace.download(repository, { argv })
    await workspace.init(repository, listed.split('\t')[0] ?? '')
    const { revision, head } = await fetchRequested({ fetch, git }, ref, request)
    const description = await git('log', '-1', '--format=%H%n%s', revision, '--')
    const [commit = '', subject = ''] = description.split('\n')
    const tree = await workspace.write(repository, commit, request.paths)
    const unfetched = await fetchReferenced(workspace, repository, tree)
    // Owners are copied to volumes. Root is the only user that every container has.
    await changeTree('chown', '-hR', '0:0', source)
    const shown = sanitizeLine(subject.slice(0, SUBJECT_CHARACTERS))
    return { ...tree, commit, head, subject: shown, source, root, unfetched }
  } catch (error) {
    await removeTree(source)
    throw error
  }
}

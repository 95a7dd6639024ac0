// Finds a commit in a branch. A server sends any commit whose ID is requested, even that of a
// fork's pull request, so only the branch's history shows that a commit belongs to it.
// Only first parents count: a merge's other commits may contain what its review never showed.
import type { CheckoutRequest } from '../../manager/git/runner.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'

/** Most commits are recent. Git treats the last depth as unlimited. */
const DEPTHS = [1, 10, 100, 1_000, 2 ** 31 - 1]

export interface FetchingRepository {
  fetch(ref: string, depth: number): Promise<void>
  git(...args: readonly string[]): Promise<string>
}

/**
 * Fetches the requested commit, or else the newest of `ref`.
 * @returns a name of that commit, and the branch's newest commit if the history was searched
 * @throws StatusError InvalidArgument if the branch has no such commit
 */
export async function fetchRequested(
  repository: FetchingRepository,
  ref: string,
  { pin, branch, deployedCommits = [] }: CheckoutRequest,
): Promise<{ readonly revision: string; readonly head?: string }> {
  if (!pin || pin.isVerified)
    try {
      await repository.fetch(pin?.commit ?? ref, 1)
      return { revision: 'FETCH_HEAD' }
    } catch (error) {
      // Before version 2 of Git's protocol, a server sends only the tips of its branches.
      if (!pin || !hasCode(error, 'Unavailable', 'NotFound', 'Unimplemented')) throw error
    }
  const list = async (...flags: readonly string[]): Promise<readonly string[]> =>
    (await repository.git('rev-list', ...flags, 'FETCH_HEAD', '--')).trim().split('\n')
  const name = branch === '' ? 'the default branch' : `branch ${branch}`
  let problem = `${name} has no commit ${pin.commit}`
  for (const depth of DEPTHS) {
    await repository.fetch(ref, depth)
    const [commits, firstParents] = [await list(), await list('--first-parent')]
    const [revision, other] = commits.filter(id => id.startsWith(pin.commit))
    if (other !== undefined)
      throw new StatusError('InvalidArgument', `${pin.commit} is ambiguous; give the full ID`)
    if (revision !== undefined) {
      if (pin.isVerified || [...firstParents, ...deployedCommits].includes(revision))
        return { revision, head: firstParents[0] ?? revision }
      problem = `commit ${pin.commit} was only merged into ${name}; choose one that "git log --first-parent" lists, such as the merge`
    }
    if (commits.length < depth) break
  }
  throw new StatusError('InvalidArgument', problem)
}

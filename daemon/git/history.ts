// Finds a commit in a branch. A server sends any commit whose ID is requested, even that of a
// fork's pull request, so only the branch's history shows that a commit belongs to it.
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
  { pin, branch }: CheckoutRequest,
): Promise<{ readonly revision: string; readonly head?: string }> {
  if (!pin || pin.isVerified)
    try {
      await repository.fetch(pin?.commit ?? ref, 1)
      return { revision: 'FETCH_HEAD' }
    } catch (error) {
      // Before version 2 of Git's protocol, a server sends only the tips of its branches.
      if (!pin || !hasCode(error, 'Unavailable', 'NotFound', 'Unimplemented')) throw error
    }
  for (const depth of DEPTHS) {
    await repository.fetch(ref, depth)
    const commits = (await repository.git('rev-list', 'FETCH_HEAD', '--')).trim().split('\n')
    const [revision, other] = commits.filter(id => id.startsWith(pin.commit))
    if (other !== undefined)
      throw new StatusError('InvalidArgument', `${pin.commit} is ambiguous; give the full ID`)
    if (revision !== undefined) return { revision, head: commits[0] ?? revision }
    if (commits.length < depth) break
  }
  const name = branch === '' ? 'the default branch' : `branch ${branch}`
  throw new StatusError('InvalidArgument', `${name} has no commit ${pin.commit}`)
}

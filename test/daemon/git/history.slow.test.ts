// Goal: any commit of the branch can be fetched, and no other commit that the server has.
// Method: real git fetches from a repository in a temporary directory.
import { join } from 'node:path'
import t from 'tap'
import { fetchRequested } from '../../../daemon/git/history.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { LocalRepository } from './servers.ts'

const base = t.testdir()
const server = new LocalRepository(join(base, 'server'))
const [oldest = '', ...later] = Array.from({ length: 12 }, (_, at) => server.commit(`${at}`, {}))
const fork = server.git('commit-tree', '-p', 'HEAD', '-m', 'Fork', 'HEAD^{tree}')
server.git('update-ref', 'refs/pull/1/head', fork)
let clients = 0

async function fetched(
  commit: string,
  isVerified = false,
  protocol = 2,
  deployedCommits: string[] = [],
) {
  const client = new LocalRepository(join(base, `client-${clients++}`))
  const git = async (...args: readonly string[]) => client.git(...args)
  const fetch = async (ref: string, depth: number) => {
    const args = ['fetch', '-q', `--depth=${depth}`, `file://${server.dir}`, ref]
    await git('-c', `protocol.version=${protocol}`, ...args).catch(() => {
      throw new StatusError('Unavailable', 'the fetch failed')
    })
  }
  const request = {
    stack: 'shop',
    branch: 'main',
    paths: [],
    pin: { commit, isVerified },
    deployedCommits,
  }
  const { revision, head } = await fetchRequested({ fetch, git }, 'refs/heads/main', request)
  return [await git('rev-parse', revision), head]
}

t.test('finds an old commit by a prefix', async t => {
  t.same(await fetched(oldest.slice(0, 7)), [oldest, later.at(-1)])
})

t.test("rejects the commit of a fork's pull request", async t => {
  await t.rejects(fetched(fork), { code: 'InvalidArgument', message: /branch main has no commit/ })
})

t.test('fetches the running commit from an old server, and after a force push', async t => {
  t.equal((await fetched(oldest, true, 0))[0], oldest)
  server.git('commit', '-q', '--amend', '--allow-empty', '-m', 'Amended')
  t.equal((await fetched(later.at(-1) ?? '', true))[0], later.at(-1))
})

t.test('rejects a commit that was only merged, unless it has been deployed', async t => {
  const merged = server.git('commit-tree', '-p', 'HEAD', '-m', 'Unreviewed', 'HEAD^{tree}')
  const merge = server.git('commit-tree', '-p', 'HEAD', '-p', merged, '-m', 'Merge', 'HEAD^{tree}')
  server.git('update-ref', 'HEAD', merge)
  await t.rejects(fetched(merged), { code: 'InvalidArgument', message: /was only merged into/ })
  t.same(await fetched(merge), [merge, merge])
  t.same(await fetched(merged, false, 2, [merged]), [merged, merge])
})

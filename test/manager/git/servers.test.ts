// Goal: a link works with the URLs, secrets, limits and redirects of hosted Git servers.
// Method: script the server's responses, under virtual time.
import t, { type Test } from 'tap'
import { remoteOf } from '../../../manager/git/remote.ts'
import type { GitLink } from '../../../proto/index.ts'
import { NO_GIT_SECRETS } from '../../../services/git/secrets.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, web } from './fixture.ts'

async function linked(test: Test) {
  const s = await aLinkedStack(test)
  await s.link({ status: 'github' }, { secrets: { token: 'git-token' } })
  const stored = () => s.w.store.view(tx => tx.resolve('link', 'shop'))
  const change = (fields: Partial<GitLink>) =>
    s.w.store.update(tx => tx.update('link', { ...stored(), ...fields }))
  const queue = async (description: string, commits = ['c1']) => {
    await change({ reports: commits.map(commit => ({ commit, state: 'success', description })) })
    await s.run(SECOND / 2, 100)
  }
  return { ...s, stored, change, queue }
}

t.test('a status is repeated when the server allows it, even if it has changed', async t => {
  const s = await linked(t)
  const reset = `${Math.floor(s.w.clock.now() / SECOND) + 100}`
  for (const [seconds, response] of [
    [100, { status: 403, headers: { 'x-ratelimit-remaining': '0', 'x-ratelimit-reset': reset } }],
    [80, { status: 403, headers: { 'retry-after': '80' } }],
    [60, { status: 403, body: '{"message":"You have exceeded a secondary rate limit."}' }],
    [40, { status: 429, headers: { 'retry-after': '40' } }],
    [40, { status: 503, headers: { 'retry-after': '40' } }],
    [2, { status: 409 }],
  ] as const) {
    s.server.statuses = []
    s.server.responses = [response]
    await s.queue('first', ['c1', 'c2'])
    t.equal(s.stored().reports.length, 2)
    await s.queue('second')
    await s.run((seconds - 3) * SECOND, SECOND)
    t.equal(s.server.statuses.length, 1)
    await s.run(5 * SECOND)
    t.same([s.server.statuses.length, s.stored().reports, s.stored().reportError], [2, [], ''])
  }
})

t.test('a rejected status is retried, but does not block that of another commit', async t => {
  const s = await linked(t)
  s.server.responses = [{ status: 422 }, { status: 403 }]
  await s.queue('', ['c1', 'c2'])
  await s.run(130 * SECOND, SECOND)
  t.same(s.server.statuses, ['c1 success', 'c2 success', 'c2 success'])
})

t.test('a redirect is followed only to a status on the same server', async t => {
  const path = '/api/v3/repositories/7/statuses/c1'
  const after = async (location: string, count = 1) => {
    const s = await linked(t)
    s.server.responses = Array.from({ length: count }, () => ({
      status: 307,
      headers: { location },
    }))
    await s.queue('')
    return { followed: s.server.statusUrls.slice(1), error: s.stored().reportError }
  }
  for (const location of [path, `https://git.test${path}`])
    t.same(await after(location), { followed: [`https://git.test${path}`], error: '' })
  const others = ['https://other.test', '//other.test', 'http://git.test', 'https://git.test:8443']
  for (const location of [...others.map(server => server + path), '/login'])
    t.match(await after(location), { followed: { length: 0 }, error: /has moved/ })
  t.match(await after(path, 9), { followed: { length: 3 }, error: /307/ })
})

t.test('a key that 0.4 stored as the token is not sent, and the link still deploys', async t => {
  const s = await linked(t)
  await s.change({ secrets: { ...NO_GIT_SECRETS, token: 'AGE-SECRET-KEY-1A' } })
  await s.push('c1', [web('v1')])
  t.same([s.image(), remoteOf(s.stored()).token, s.server.statuses], ['v1', '', []])
  t.match(s.stored().reportError, /no access token/)
  t.match((await s.link()).warnings, [/stored token is an age key.*replace it/])
})

t.test("a URL's user name is stored as a credential, where 0.4 can use it", async t => {
  const s = await linked(t)
  const url = 'https://git.test/acme/shop.git'
  for (const [user, given, username] of [
    ['ana@', '', 'ana'],
    ['ana%40x.test@', '', 'ana@x.test'],
    ['ana@', 'x-token-auth', 'x-token-auth'],
    ['', '', 'x-token-auth'],
  ] as const) {
    await s.link({ url: url.replace('//', `//${user}`) }, { secrets: { username: given } })
    t.has(remoteOf(s.stored()), { url, username, token: 'git-token' })
  }
})

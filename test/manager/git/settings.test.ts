// Goal: a link keeps its variables, reveals no credential, and sends none to another server.
// Method: call the Control API with a scripted repository.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, web } from './fixture.ts'

const SSH_URL = 'git@git.test:acme/shop.git'

async function start(test: Parameters<typeof aLinkedStack>[0]) {
  const s = await aLinkedStack(test)
  return { ...s, stored: () => s.w.store.view(tx => tx.resolve('link', 'shop')) }
}

t.test('variables survive deploys and other changes, and are never returned', async t => {
  const s = await start(t)
  const secrets = { token: 'git-token\r\n', variables: { A: 'value-a', B: 'value-b' } }
  const created = await s.link({}, { secrets })
  await s.push('c1', [web('v1')])
  const changed = await s.link(
    {},
    { secrets: { variables: { C: 'value-c' } }, removedVariables: ['B'] },
  )
  await s.run(5 * SECOND)
  t.same(s.server.deploys.at(-1)?.variables, { A: 'value-a', C: 'value-c' })
  t.match(changed, { created: false, status: { variables: ['A', 'C'], credentials: ['token'] } })
  t.same([changed.webhookSecret, s.stored().secrets?.token], ['', 'git-token'])
  t.equal(s.stored().secrets?.webhookSecret, created.webhookSecret)
  const seen = [changed, await s.status(), await s.control.listGitLinks({ stack: '' }, caller)]
  const hidden = new RegExp(`git-token|value-|${created.webhookSecret}`)
  t.notMatch(JSON.stringify([seen, s.w.store.events]), hidden)
})

t.test('another URL or API URL discards the token', async t => {
  const s = await start(t)
  for (const change of [{ url: 'https://other.test/a/b' }, { apiUrl: 'https://other.test' }]) {
    await s.link({}, { secrets: { token: 'git-token' } })
    t.match((await s.link(change)).warnings, [/token was discarded/])
    t.equal(s.stored().secrets?.token, '')
  }
})

t.test('linking warns about services that the roles cannot change', async t => {
  const s = await start(t)
  const privileged = aSpec('shop_vpn', { task: { container: { image: 'v1', privileged: true } } })
  await s.link({ roles: ['admin'] })
  await s.push('c1', [web('v1')])
  t.strictSame((await s.link()).warnings, [])
  await s.link({ roles: ['admin'] })
  await s.push('c2', [web('v1'), privileged])
  t.strictSame((await s.link({ roles: ['admin'] })).warnings, [])
  t.match((await s.link()).warnings, [/commits that change shop_vpn will be rejected.*"host"/])
})

t.test('an SSH link gets a key, and pins the keys of each server once', async t => {
  const s = await start(t)
  const { generatedKey, ...created } = await s.link({ url: SSH_URL })
  const pinnedFingerprints = [...(created.pinnedFingerprints ?? [])]
  const hostKeys = [...(s.stored().spec?.hostKeys ?? [])]
  t.same([generatedKey, pinnedFingerprints.length, hostKeys.length], [true, 1, 1])
  t.match(await s.link({ url: SSH_URL, hostKeys, branch: 'next' }), { generatedKey: false })
  await s.link({ url: SSH_URL, hostKeys: pinnedFingerprints })
  t.same(s.stored().spec?.hostKeys, hostKeys)
  const wrong = [`SHA256:${'A'.repeat(43)}`]
  await t.rejects(s.link({ url: SSH_URL, hostKeys: wrong }), /no host key with the given/)
  t.match(await s.link({ url: 'git@other.test:a/b', hostKeys }), { generatedKey: true })
  t.notSame(s.stored().spec?.hostKeys, hostKeys)
})

t.test('a secret that a link was set up from cannot be mounted', async t => {
  const s = await start(t)
  const data = Buffer.from(
    '\uFEFFGIT_TOKEN=git-token\r\nSOPS_AGE_KEY=AGE-SECRET-KEY-1A\r\nPORT=80\r\n',
  )
  const spec = make(v1.SecretSpec, { annotations: { name: 'shop-git' }, data })
  await s.control.createSecret({ spec }, caller)
  const secrets = [{ secretName: 'shop-git', file: { name: 'token' } }]
  const reader = aSpec('reader', { task: { container: { image: 'v1', secrets } } })
  await s.control.createService({ spec: reader }, caller)
  await t.rejects(s.link({}, { secret: 'shop-git' }), /mounted by reader/)
  await s.control.removeService({ id: 'reader' }, caller)
  await s.link({}, { secret: 'shop-git' })
  t.match(s.stored().secrets, { token: 'git-token', ageKey: 'AGE-SECRET-KEY-1A' })
  t.same(s.stored().secrets?.variables, { PORT: '80' })
  await t.rejects(s.control.createService({ spec: reader }, caller), /cannot be mounted/)
})

t.test('a link needs a role that can deploy', async t => {
  const s = await start(t)
  await t.rejects(s.link({ roles: ['viewer'] }), /"view" and "deploy" permissions on stack shop/)
  await t.rejects(s.link({ roles: ['unknown'] }), { code: 'NotFound' })
})

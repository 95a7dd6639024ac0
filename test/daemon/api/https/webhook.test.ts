// Goal: only a request with a link's secret triggers a poll, and other requests learn nothing.
// Method: send webhooks to the HTTPS API of a manager with in-memory state.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { startHttpsApi } from './fixture.ts'

const PUSH = { ref: 'refs/heads/main', padding: 'x'.repeat(200_000) }
const MIB = 1024 * 1024

function signed(secret: string, body: unknown = PUSH): Record<string, string> {
  const digest = createHmac('sha256', secret).update(JSON.stringify(body)).digest('hex')
  return { 'x-hub-signature-256': `sha256=${digest}` }
}

async function withLinks(t: Test, clock: Clock = systemClock) {
  const polls: string[] = []
  const leader = { isUp: true }
  const pollGit = async ({ stack }: { stack: string }, { role }: Caller) => {
    if (!leader.isUp) throw new StatusError('Unavailable', 'no leader')
    polls.push(`${stack} as ${role}`)
    return {}
  }
  const api = await startHttpsApi(t, undefined, undefined, {}, { clock, control: { pollGit } })
  await api.store.update(tx => {
    for (const [id, name, webhookSecret] of [
      ['l1', 'shop', 'first'],
      ['l2', 'blog', 'second'],
      ['l3', 'wiki', ''],
      ['l4', 'docs', 'whsec_a2V5'],
    ] as const)
      tx.create(
        'link',
        make(v1.GitLink, { id, spec: { annotations: { name } }, secrets: { webhookSecret } }),
      )
  })
  const send = async (id: string, headers: Record<string, string>) => {
    const { status, text } = await api.ask(`POST /api/git/${id}/webhook`, { body: PUSH, headers })
    return { status, text }
  }
  /** Starts a request with the right token, and leaves its body to the test. */
  const open = (headers: Record<string, string> = {}) => {
    const path = '/api/git/l1/webhook'
    const all = { 'x-gitlab-token': 'first', ...headers }
    const started = request({ port: api.port, method: 'POST', path, headers: all })
    started.on('error', () => undefined).flushHeaders()
    return started
  }
  return { ...api, polls, leader, send, open }
}

t.test('a signature or a token triggers a poll of that link', async t => {
  const { send, polls, leader } = await withLinks(t)
  t.match(await send('l1', signed('first')), { status: 204 })
  t.match(await send('l2', { 'x-gitlab-token': 'second' }), { status: 204 })
  t.strictSame(polls, ['shop as manager', 'blog as manager'])
  leader.isUp = false
  t.match(await send('l1', signed('first')), { status: 503 })
})

t.test("accepts Bitbucket's and GitLab's signatures", async t => {
  const { send } = await withLinks(t)
  const bitbucket = { 'x-hub-signature': signed('first')['x-hub-signature-256'] ?? '' }
  const digest = createHmac('sha256', 'key')
    .update(`m1.17.${JSON.stringify(PUSH)}`)
    .digest('base64')
  const gitLab = {
    'webhook-id': 'm1',
    'webhook-timestamp': '17',
    'webhook-signature': `v1,b2xk v1,${digest}`,
  }
  for (const [id, headers, status] of [
    ['l1', bitbucket, 204],
    ['l2', bitbucket, 401],
    ['l1', { ...signed('first'), 'x-hub-signature': 'sha1=00' }, 204],
    ['l4', gitLab, 204],
    ['l4', signed('whsec_a2V5'), 204],
    ['l4', { ...gitLab, 'webhook-id': 'm2' }, 401],
    ['l1', gitLab, 401],
    ['l1', { ...gitLab, 'x-gitlab-token': 'first' }, 204],
  ] as const)
    t.match(await send(id, headers), { status })
})

t.test('all rejections look the same, and are not recorded', async t => {
  const { send, polls, noted, tokenOf } = await withLinks(t)
  const unknown = await send('none', signed('first'))
  t.equal(unknown.status, 401)
  const cases: readonly (readonly [string, Record<string, string>])[] = [
    ['l1', {}],
    ['l1', signed('second')],
    ['l1', signed('first', {})],
    ['l1', { 'x-hub-signature-256': 'first' }],
    ['l1', { 'x-gitlab-token': 'firs' }],
    ['l1', { authorization: `Bearer ${await tokenOf('a', 'admin')}` }],
    ['shop', signed('first')],
    ['l3', signed('')],
    ['l3', { 'x-gitlab-token': '' }],
  ]
  for (const [id, headers] of cases) t.strictSame(await send(id, headers), unknown)
  t.strictSame([...polls, ...noted], [])
})

t.test('rejects a payload that is too large', async t => {
  const { open, polls } = await withLinks(t)
  t.match(await once(open({ 'content-length': `${26 * MIB}` }), 'response'), [{ statusCode: 413 }])
  const chunked = open().end(Buffer.alloc(26 * MIB))
  await new Promise(resolve => chunked.on('response', resolve).on('close', resolve))
  t.strictSame(polls, [])
})

t.test('disconnects a sender that does not finish', async t => {
  const after: Clock['after'] = (ms, run) => systemClock.after(ms / 1_000, run)
  const { open, polls } = await withLinks(t, { ...systemClock, after })
  await t.rejects(once(open(), 'response'), { code: 'ECONNRESET' })
  t.strictSame(polls, [])
})

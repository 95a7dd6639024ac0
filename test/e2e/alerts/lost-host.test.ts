// Goal: the loss of the leader's host with 20 services is one message on each channel, and its
// return is one more. No secret of a channel is shown or logged.
// Method: three managers send to ntfy over HTTPS, to an SMTP server with STARTTLS, to a webhook and
// to mocks of the chat services. The time of the first message is logged, not asserted.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { until } from '../../support/cluster.ts'
import { labFor } from '../../support/e2e.ts'
import { alertedCluster } from './channels.ts'

const SERVICES = 20
const SECRET = 'hush-hush'

const lab = await labFor(t, 'alerts')
const { cluster, ntfy, receiver, createChannel } = await alertedCluster(t, lab)
const lost = (await cluster.leader()) ?? cluster.firstHost()
const survivor = lab.hosts.find(host => host !== lost) ?? lost
const skein = (...args: string[]): Promise<string> => cluster.run(survivor, ...args)

const PATHS = {
  webhook: `/hooks/${SECRET}`,
  slack: `/services/T1/B1/${SECRET}`,
  discord: `/api/webhooks/1/${SECRET}`,
  telegram: `/bot1:${SECRET}/sendMessage?chat_id=7`,
}

/** Returns the messages that each channel has accepted, apart from tests. */
async function inboxes(): Promise<readonly (readonly [type: string, texts: readonly string[]])[]> {
  const accepted = (path: string): readonly string[] =>
    receiver.requests(path).flatMap(({ status, body }) => (status === 200 ? body : []))
  const all = [
    ['ntfy', (await ntfy.messages(SECRET)).map(({ message }) => message)],
    ['email', receiver.mails().map(({ text }) => text)],
    ...Object.entries(PATHS).map(([type, path]) => [type, accepted(path)] as const),
  ] as const
  return all.map(([type, texts]) => [type, texts.filter(text => !text.includes('TEST: '))])
}

const untilEachHas = (text: string): Promise<unknown> =>
  until(
    async () => (await inboxes()).every(([, texts]) => texts.some(each => each.includes(text))),
    90_000,
    async () => `${JSON.stringify(await inboxes())}\n${await skein('alert', 'ls')}`,
  )

t.test('channels are created and tested', async t => {
  const create = ['service', 'create', '-d', '--stop-signal', 'SIGKILL']
  const pinned = ['--constraint', `node.hostname==${lost.name}`]
  for (let index = 0; index < SERVICES; index++)
    await skein(...create, ...pinned, '--name', `app${index}`, 'skein/tools:1', 'sleep', '100000')
  await until(
    async () => {
      const rows = await cluster.rows(survivor, 'service', 'ls')
      return rows.every(row => row['Replicas']?.startsWith('1/1'))
    },
    60_000,
    () => skein('service', 'ls'),
  )
  const urls = [
    ['ntfy', `https://${lab.client.address}/${SECRET}`],
    ['email', receiver.mailUrl],
    ['heartbeat', `${receiver.url}/ping/${SECRET}`],
    ...Object.entries(PATHS).map(([type, path]) => [type, receiver.url + path] as const),
  ] as const
  for (const [type, url] of urls) {
    await createChannel(survivor, type, type, url)
    const response = await skein('alert', 'channel', 'test', type)
    t.match(response, type === 'email' ? '250 ' : 'HTTP 200', `${type} accepts a test`)
    t.notMatch(response, SECRET)
  }
  t.match(receiver.mails(), [{ secure: true }])
})

t.test('a lost host is one message, and its return is another', { timeout: 0 }, async t => {
  const killedAtMs = Date.now()
  await lost.kill()
  await untilEachHas(`CRITICAL: node ${lost.name} is down`)
  const [alert] = receiver.alerts(PATHS.webhook).filter(({ state }) => state === 'firing')
  t.comment(`the first message arrived after ${(alert?.atMs ?? 0) - killedAtMs} ms`)
  t.match(alert, { code: 'node-down', name: lost.name, affected: { length: SERVICES } })
  t.match(await skein('alert', 'ls'), new RegExp(`${lost.name}.*sent`))

  await lost.start()
  await cluster.startDaemon(lost)
  await untilEachHas(`RESOLVED: node ${lost.name}`)
  for (const [type, texts] of await inboxes()) {
    t.equal(texts.length, 2, `${type} received two messages`, { texts })
    t.match(texts[0], /Affected: app.*and 15 more.*Next: .*https:\/\/10\.80\./s)
    if (type === 'ntfy') t.comment(texts.join('\n'))
  }
  const pings = receiver.requests('/ping/').filter(({ atMs }) => atMs > killedAtMs)
  t.ok(pings.length > 0, 'the new leader sends heartbeats')
})

t.test('no secret is shown or logged', async t => {
  const logs = lab.hosts.map(host => readFileSync(cluster.logFile(host), 'utf8'))
  const shown = [
    await skein('alert', 'channel', 'ls', '--format', 'json'),
    await skein('events', '--since', '1h', '--until', '0s'),
  ]
  for (const text of [...shown, ...logs]) t.notMatch(text, /hush-hush|mail-p/)
})

// Goal: verify the methods for alert channels and silences, and that they reveal no credentials.
// Method: call the Control API on an in-memory store.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type AlertChannelSpecInit, v1 } from '../../../proto/index.ts'
import { DeliveryError } from '../../../services/alerts/notification.ts'
import { type Bench, bench, caller } from './fixture.ts'

const URL = 'https://hooks.test/url-token'

async function upgraded(...deps: Parameters<typeof bench>): Promise<Bench> {
  const made = await bench(...deps)
  await made.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: 6 }))
  return made
}

function create({ control }: Bench, init: AlertChannelSpecInit = {}, replace = false) {
  const defaults = { annotations: { name: 'ops' }, type: 'webhook', url: URL }
  const spec = make(v1.AlertChannelSpec, { ...defaults, ...init })
  return control.createAlertChannel({ spec, replace }, caller)
}

t.test('the URL and the signing secret are stored, but never listed', async t => {
  const cluster = await upgraded()
  const { signingSecret, channel } = await create(cluster, { url: ` ${URL}\r\n` })
  const stored = () => cluster.store.view(tx => tx.list('channel')).map(({ spec }) => spec)
  t.match(signingSecret, /^whsec_.{44}$/)
  t.match(stored(), [{ url: new RegExp(`^${URL}$`), signingSecret }])
  const listed = await cluster.control.listAlertChannels({}, caller)
  t.equal(listed.channels?.[0]?.destination, 'https://hooks.test')
  t.notMatch(JSON.stringify([channel, listed, cluster.store.events]), /url-token|whsec_/)

  await t.rejects(create(cluster), { code: 'AlreadyExists' })
  const replaced = await create(cluster, { url: `${URL}-2` }, true)
  t.same([replaced.channel?.id, replaced.signingSecret], [channel?.id, ''])
  t.match(stored(), [{ url: `${URL}-2`, signingSecret }])
  await cluster.control.removeAlertChannel({ id: 'ops' }, caller)
  t.same(stored(), [])
})

t.test('a channel that is given other stacks loses its queue', async t => {
  const cluster = await upgraded()
  const id = (await create(cluster)).channel?.id ?? ''
  const queue = [make(v1.AlertMessage, { id: 'm1' })]
  await cluster.store.update(tx => tx.update('channel', { ...tx.resolve('channel', id), queue }))
  const queued = async () => (await cluster.control.listAlertChannels({}, caller)).queued?.[id]
  await create(cluster, { url: `${URL}-2` }, true)
  t.equal(await queued(), 1)
  await create(cluster, { stacks: ['shop'] }, true)
  t.equal(await queued(), 0)
})

t.test('invalid and surplus channels are rejected', async t => {
  const cluster = await upgraded()
  await t.rejects(create(cluster, { severity: 'high' }), /warning or critical/)
  await t.rejects(create(cluster, { stacks: ['a b'] }), /not a valid stack pattern/)
  await t.rejects(create(cluster, { type: 'heartbeat', deploys: true }), /carries no alerts/)
  await t.rejects(create(cluster, { signingSecret: 'short' }), /16 to 256/)
  for (let i = 0; i < 32; i++) await create(cluster, { annotations: { name: `ops${i}` } })
  await t.rejects(create(cluster), { code: 'ResourceExhausted' })
})

t.test("a test returns the receiver's response or the failure", async t => {
  const responses = ['200 OK']
  const send = async (): Promise<string> =>
    responses.pop() ?? Promise.reject(new DeliveryError('404 Not Found'))
  const cluster = await upgraded({ alerts: { send, consoleAddress: '' } })
  await create(cluster)
  const test = () => cluster.control.testAlertChannel({ id: 'ops' }, caller)
  t.same(await test(), { delivered: true, response: '200 OK' })
  t.same(await test(), { delivered: false, response: '404 Not Found' })
})

t.test('silences are replaced, cancelled and expire', async t => {
  const { control, clock } = await upgraded()
  const silence = (name: string, durationMs: number) =>
    control.createAlertSilence({ name, durationMs }, caller)
  const names = async () => (await control.listAlerts({}, caller)).silences?.map(({ name }) => name)
  t.match(await silence('host-*', 9_000), { matches: true })
  t.match(await silence('typo', 9_000), { matches: false })
  await silence('host-*', 1_000)
  t.same(await names(), ['typo', 'host-*'])
  t.same((await control.getCluster({}, caller)).cluster?.alertSilences, [])
  clock.advance(1_000)
  t.same(await names(), ['typo'])
  await control.removeAlertSilence({ name: 'typo' }, caller)
  t.same(await names(), [])
  await t.rejects(silence('', 1_000), { code: 'InvalidArgument' })
  await t.rejects(silence('web', 0), { code: 'InvalidArgument' })
})

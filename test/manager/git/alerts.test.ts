// Goal: a commit that is deployed or rolled back is one alert, however many services it changes.
// Method: a linked stack in virtual time, whose events are read after every step, as by a channel.
import t from 'tap'
import { changesAfter } from '../../../manager/alerts/changes.ts'
import { decide } from '../../../manager/alerts/decide.ts'
import { make } from '../../../proto/codec.ts'
import { type ServiceSpec, UpdateFailureAction, v1 } from '../../../proto/index.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack } from './fixture.ts'

for (const action of ['FAILURE_PAUSE', 'FAILURE_ROLLBACK'] as const)
  t.test(`a stack's rollback is one alert, with ${action}`, async t => {
    const s = await aLinkedStack(t)
    const { store } = s.w
    const service = (name: string, image: string): ServiceSpec =>
      aSpec(name, {
        task: { container: { image } },
        update: { failureAction: UpdateFailureAction[action] },
      })
    let cursor = 0
    const alerts = async (): Promise<readonly string[]> => {
      const seen: string[] = []
      for (let step = 0; step < 120; step++) {
        await s.run(250, 250)
        for (const change of store.view(tx => changesAfter(tx, store.events, cursor))) {
          if (!change.isRoutine) seen.push(`${change.item.code} ${change.item.name}`)
        }
        cursor = store.view(tx => tx.version)
      }
      return seen
    }
    await s.push('c1', [service('shop_web', 'v1'), service('shop_api', 'v1')], 0)
    await s.link()
    await s.run(20 * SECOND)
    await s.push('c2', [service('shop_web', 'bad'), service('shop_api', 'v2')], 0)
    t.strictSame(await alerts(), ['rolled-back shop'])

    await s.push('c3', [service('shop_web', 'v3'), service('shop_api', 'v3')])
    const rollback = make(v1.UpdateServiceRequest, { id: 'shop_api', rollback: true })
    await s.control.updateService(rollback, caller)
    t.strictSame(await alerts(), ['rolled-back shop_api'], 'a later rollback has its own alert')
  })

t.test('a deploy is one notification, with its commit', async t => {
  const s = await aLinkedStack(t)
  const { store } = s.w
  const service = (name: string, image: string) => aSpec(name, { task: { container: { image } } })
  const both = (image: string) => ['shop_api', 'shop_web'].map(name => service(name, image))
  await s.push('c1', both('v1'), 0)
  await s.link()
  await s.run(20 * SECOND)
  await s.push('c2', both('v2'), 90 * SECOND)
  await s.push('c3', both('bad'), 60 * SECOND)
  await s.control.restartService({ id: 'shop_web' }, caller)
  await s.run(30 * SECOND)
  const changes = store.view(tx => changesAfter(tx, store.events, 0))
  const items = changes.filter(({ isDetail }) => !isDetail).map(({ item }) => item)
  t.strictSame(
    items.map(({ name, message }) => `${name} ${message}`),
    [
      'shop was deployed from commit c1, as revision 1',
      'shop was deployed from commit c2, as revision 2',
      'shop was rolled back, because commit c3 failed',
      'shop_web was updated, with image v2',
    ],
  )
  t.strictSame(items[1]?.affected.toSorted(), ['shop_api', 'shop_web'])
})

t.test("a webhook's message for a deploy still has the service items of 0.4", async t => {
  const s = await aLinkedStack(t)
  const { store } = s.w
  let channels = ['webhook', 'slack'].map(type =>
    make(v1.AlertChannel, { spec: { type, deploys: true } }),
  )
  const quiet = { conditions: [], sightings: new Map(), silences: [], nowMs: 0, monotonicMs: 0 }
  for (const image of ['v1', 'v2']) {
    await s.push(image, [aSpec('shop_web', { task: { container: { image } } })], 0)
    if (image === 'v1') await s.link()
    for (let step = 0; step < 90; step++) {
      await s.run(SECOND)
      channels = channels.map(channel => {
        const changes = store.view(tx => changesAfter(tx, store.events, channel.eventVersion))
        return decide(channel, { ...quiet, changes }, 'id') ?? channel
      })
    }
  }
  const [webhook, chat] = channels.map(({ queue }) =>
    queue.map(({ items }) => items.map(({ kind, message }) => `${kind} ${message}`).toSorted()),
  )
  const [first, second] = [1, 2].map(n => `stack was deployed from commit v${n}, as revision ${n}`)
  t.strictSame(chat, [[first], [second]])
  t.strictSame(webhook, [
    ['service was created, with image v1', first],
    ['service was updated, with image v2', second],
  ])
})

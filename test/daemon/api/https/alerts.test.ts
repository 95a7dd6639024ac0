// Goal: a role that is limited to a stack sees only that stack's alerts, and nothing about channels
// or silences. The audit log never contains a channel's credentials.
// Method: call an in-memory manager as different users.
import t from 'tap'
import { describeChanges } from '../../../../daemon/api/audit/changes.ts'
import type { StoreChange } from '../../../../manager/state/store/types.ts'
import { startTeams } from './teams.ts'

const SPEC = {
  annotations: { name: 'pager' },
  type: 'webhook',
  url: 'https://hooks.test/url-token',
  signingSecret: 'a-long-signing-token',
}

t.test("a limited role sees only its stack's alerts", async t => {
  const { admin, shop, store, service } = await startTeams(t)
  await admin.call('createAlertChannel', { spec: SPEC })
  await admin.call('createAlertSilence', { name: 'blog', durationMs: 60_000 })
  for (const stack of ['shop', 'blog']) {
    await admin.save(stack, `${stack}_web`)
    const stuck = { ...service(`${stack}_web`), blockedBy: 'no address is free' }
    await store.update(tx => tx.update('service', stuck))
  }
  await store.update(tx =>
    tx.update('channel', { ...tx.resolve('channel', 'pager'), failingSinceMs: 1 }),
  )
  const seenBy = async ({ call }: typeof admin): Promise<string> => {
    const methods = ['listAlerts', 'listProblems', 'listEvents', 'getCluster']
    return JSON.stringify(await Promise.all(methods.map(method => call(method, {}))))
  }
  t.match(await admin.call('listAlerts', {}), {
    alerts: [
      { item: { name: 'shop_web' }, state: 'pending', deliveries: [{ channel: 'pager' }] },
      { item: { name: 'blog_web' }, state: 'silenced' },
      { item: { code: 'alert-channel-failing' }, state: 'no channel' },
    ],
  })
  t.notMatch(await seenBy(admin), /-token/)
  t.match(await shop.call('listAlerts', {}), { alerts: [{ item: { name: 'shop_web' } }] })
  t.notMatch(await seenBy(shop), /blog|pager/)
})

t.test('the audit log names a changed URL without its value', async t => {
  const { admin, store } = await startTeams(t)
  const changes: StoreChange[] = []
  t.teardown(store.watch(batch => changes.push(...batch.changes)))
  await admin.call('createAlertChannel', { spec: SPEC })
  const spec = { ...SPEC, url: 'https://hooks.test/new-token' }
  await admin.call('createAlertChannel', { spec, replace: true })
  const text = JSON.stringify(describeChanges(changes))
  t.match(text, /"update".*"pager".*url/)
  t.notMatch(text, /-token/)
})

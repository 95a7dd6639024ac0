// Goal: a service is returned without the defaults that its client omitted, as in Swarm, and every
// update yields a new version.
// Method: send requests to a control API with an in-memory store.
import t, { type Test } from 'tap'
import { dockerApi } from './fixture.ts'

const ContainerSpec = { Image: 'alpine:3' }
const BARE = { Name: 'a', TaskTemplate: { ContainerSpec } }
const SHOWN = {
  Name: 'a',
  Labels: {},
  TaskTemplate: {
    ContainerSpec: { ...ContainerSpec, Isolation: 'default' },
    ForceUpdate: 0,
    Runtime: 'container',
  },
  Mode: { Replicated: { Replicas: 1 } },
}
const DEFAULT_UPDATE = {
  Parallelism: 1,
  FailureAction: 'pause',
  Monitor: 5e9,
  MaxFailureRatio: 0,
  Order: 'stop-first',
}

async function service(t: Test, body: object = BARE) {
  const api = await dockerApi(t)
  await api.ask('POST', '/services/create', body)
  const get = async (path = '/services/a') => JSON.parse((await api.ask('GET', path)).text)
  const update = async (spec: object) =>
    api.ask('POST', `/services/a/update?version=${(await get()).Version.Index}`, spec)
  const stored = () => api.store.view(tx => tx.resolve('service', 'a'))
  return { ...api, get, update, stored }
}

t.test('omits defaults in every response, unless they are requested', async t => {
  const { get, update } = await service(t)
  t.strictSame((await get()).Spec, SHOWN)
  for (const list of ['/services', '/services?status=true'])
    t.strictSame((await get(list))[0].Spec, SHOWN)
  t.has((await get('/services/a?insertDefaults=true')).Spec, {
    UpdateConfig: DEFAULT_UPDATE,
    TaskTemplate: { RestartPolicy: { Delay: 5e9 }, ContainerSpec: { StopGracePeriod: 10e9 } },
  })
  await update({ ...SHOWN, Labels: { a: 'b' } })
  const { Spec, PreviousSpec } = await get()
  t.strictSame([Spec, PreviousSpec], [{ ...SHOWN, Labels: { a: 'b' } }, SHOWN])
})

t.test('returns what was sent, even if it is the default', async t => {
  const { get, update } = await service(t)
  const configs = { UpdateConfig: DEFAULT_UPDATE, RollbackConfig: DEFAULT_UPDATE }
  await update({ ...BARE, ...configs })
  t.strictSame((await get()).Spec, { ...SHOWN, ...configs })
  const { Monitor: _, ...UpdateConfig } = DEFAULT_UPDATE
  const RestartPolicy = { Condition: 'on-failure', MaxAttempts: 0 }
  await update({ ...BARE, UpdateConfig, tasktemplate: { RestartPolicy, ContainerSpec } })
  const TaskTemplate = { ...SHOWN.TaskTemplate, RestartPolicy }
  t.strictSame((await get()).Spec, { ...SHOWN, UpdateConfig, TaskTemplate })
})

t.test('shows an omitted field that another client has changed', async t => {
  const { get, store, stored } = await service(t)
  const { spec } = stored()
  const changed = spec?.update && { ...spec, update: { ...spec.update, parallelism: 3 } }
  await store.update(tx => tx.update('service', { ...stored(), spec: changed ?? null }))
  t.has((await get()).Spec, { UpdateConfig: { Parallelism: 3 } })
})

t.test('a service of an earlier release converges without a new spec', async t => {
  const { get, update, store, stored } = await service(t)
  const { dockerRequest: _, ...earlier } = stored()
  await store.update(tx => tx.update('service', earlier))
  const before = await get()
  t.has(before.Spec, { UpdateConfig: DEFAULT_UPDATE })
  await update(BARE)
  const after = await get()
  t.strictSame(after.Spec, SHOWN)
  t.ok(after.Version.Index > before.Version.Index)
  t.equal(stored().meta?.specVersion, earlier.meta?.specVersion)
  t.equal(stored().previousSpec, null)
})

t.test('versions keep rising, and an outdated one is rejected', async t => {
  const { ask, get, update } = await service(t)
  let last = (await get()).Version.Index
  for (const Labels of [{}, {}, { a: 'b' }, { a: 'b' }, { a: 'c' }]) {
    await update({ ...BARE, Labels })
    const { Index } = (await get()).Version
    t.ok(Index > last)
    last = Index
  }
  const stale = await ask('POST', `/services/a/update?version=${last - 1}`, BARE)
  t.match(stale.text, 'update out of sequence')
})

t.test('adding one update setting does not replace all tasks at the same time', async t => {
  const { get, update, stored } = await service(t)
  const UpdateConfig = { Parallelism: 0, Delay: 5e9, MaxFailureRatio: 0, Order: '' }
  const edit = async () => update({ ...(await get()).Spec, UpdateConfig })
  t.match((await edit()).json, { Warnings: [/parallelism is still 1/] })
  t.has(stored().spec?.update, { parallelism: 1, delayMs: 5_000 })
  await edit()
  t.equal(stored().spec?.update?.parallelism, 0, 'when it is repeated')
  await update(BARE)
  await update({ ...SHOWN, UpdateConfig: { ...UpdateConfig, Delay: 0 } })
  t.equal(stored().spec?.update?.parallelism, 0, 'when it is the only setting')
  await update(BARE)
  await update({ ...BARE, UpdateConfig })
  t.equal(stored().spec?.update?.parallelism, 0, 'in a stack file')
})

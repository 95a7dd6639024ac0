// Goal: Docker clients see the autoscaler's count, and suspend autoscaling only by changing it.
// Method: send their requests to a control API with an in-memory store, and write the decisions.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { dockerApi } from './fixture.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'

const TaskTemplate = { ContainerSpec: { Image: 'alpine:3' } }
const withCount = (Replicas?: number) => ({ Mode: { Replicated: { Replicas } } })

interface Inspected {
  readonly Version: { readonly Index: number }
  readonly Spec: { readonly Mode: { readonly Replicated: { readonly Replicas: number } } }
  readonly Autoscaling?: { readonly Suspended: boolean }
}

/** A service that was created with 2 replicas and has been scaled to 4. */
async function aService(t: Test) {
  const { ask, store } = await dockerApi(t)
  await store.update(tx => {
    for (const cluster of tx.list('cluster'))
      tx.update('cluster', { ...cluster, logFormat: LOG_FORMAT })
  })
  const Autoscale = { Min: 2, Max: 10, CPUs: 0.5 }
  await ask('POST', '/services/create', { Name: 'a', TaskTemplate, Autoscale, ...withCount(2) })
  const scale = (from: number, to: number) =>
    store.update(tx => {
      const service = tx.resolve('service', 'a')
      const decision = { from, to, lastVersion: service.meta?.version }
      const decisions = [...(service.scaling?.decisions ?? []), decision]
      tx.update('service', { ...service, scaling: make(v1.Scaling, { replicas: to, decisions }) })
    })
  await scale(2, 4)
  const read = async () => (await ask('GET', '/services/a')).json as Inspected
  const write = ({ Version }: Inspected, spec: object) =>
    ask('POST', `/services/a/update?version=${Version.Index}`, spec)
  const state = async () => {
    const { Spec, Autoscaling } = await read()
    return [Spec.Mode.Replicated.Replicas, Autoscaling?.Suspended]
  }
  return { scale, read, write, state }
}

t.test('an update that repeats an outdated count keeps autoscaling', async t => {
  const { scale, read, write, state } = await aService(t)
  const seen = await read()
  await scale(4, 8)
  const spec = { ...seen.Spec, Autoscale: undefined, Labels: { a: 'b' } }
  t.equal((await write(seen, spec)).status, 200)
  t.strictSame(await state(), [8, false])
  t.match((await write(seen, spec)).json, { message: /out of sequence/ })
})

t.test('a stack deploy keeps autoscaling, with or without a count', async t => {
  const { read, write, state } = await aService(t)
  for (const count of [2, undefined]) {
    t.equal(
      (await write(await read(), { Name: 'a', TaskTemplate, ...withCount(count) })).status,
      200,
    )
    t.strictSame(await state(), [4, false])
  }
})

for (const count of [0, 2, 7])
  t.test(`scaling to ${count} suspends autoscaling, and says so`, async t => {
    const { read, write, state } = await aService(t)
    const seen = await read()
    const { json } = await write(seen, { ...seen.Spec, Autoscale: undefined, ...withCount(count) })
    t.match(json, { Warnings: [/autoscaling is suspended/] })
    t.strictSame(await state(), [count, true])
  })

t.test('empty settings turn autoscaling off', async t => {
  const { read, write, state } = await aService(t)
  const seen = await read()
  await write(seen, { ...seen.Spec, Autoscale: {} })
  t.strictSame(await state(), [4, undefined])
})

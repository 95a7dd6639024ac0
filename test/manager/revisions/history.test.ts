// Goal: every accepted service spec is stored as a revision, and the service can roll back to any
// revision.
// Method: run the leader's loops and the Control API with in-memory agents.
import t, { type Test } from 'tap'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../../manager/api/control.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { anAdmin, aSpec, caller } from '../api/fixture.ts'
import { aService, aWorld, SECOND, type World } from '../world.ts'

const change = { specVersion: 0, rollback: false, spec: null }
const withImage = (image: string) =>
  aSpec('web', { task: { container: { image, pull: { registryAuth: `key of ${image}` } } } })

function controlOf({ store, clock, random, log }: World) {
  return controlHandlers({
    registry: new Registry(),
    store,
    clock,
    random,
    log,
    nodeId: () => 'n1',
  })
}

async function withService(t: Test) {
  const w = await aWorld(t, ['n1'])
  const control = controlOf(w)
  const created = await control.createService(
    { spec: withImage('web:1'), message: 'first' },
    caller,
  )
  const id = String(created.service?.id)
  const update = async (image: string) => {
    await control.updateService({ ...change, id, spec: withImage(image) }, caller)
    await w.run(SECOND)
  }
  await w.run(SECOND)
  const history = async () => (await control.listRevisions({ id: 'web' }, caller)).revisions ?? []
  return { w, control, id, update, history }
}

t.test('a revision has its author, time and reason, and no credentials', async t => {
  const { w, control, id, history } = await withService(t)
  const message = '  security fix\n'
  const ann = await anAdmin(w.store, 'ann')
  await control.updateService({ ...change, id, spec: withImage('web:2'), message }, ann)
  await w.run(SECOND)
  t.match(await history(), [
    {
      number: 1,
      author: 'm1',
      message: 'first',
      spec: { task: { container: { image: 'web:1' } } },
    },
    { number: 2, author: 'person:ann', message: 'security fix', atMs: Number },
  ])
  t.notMatch(JSON.stringify(w.store.view(tx => tx.list('revision'))), /key of/)
  const long = control.updateService(
    { ...change, id, spec: withImage('web:3'), message: 'x'.repeat(1_025) },
    caller,
  )
  await t.rejects(long, { code: 'InvalidArgument', message: /1025 bytes/ })
})

t.test('a service can roll back to any revision, repeatedly', async t => {
  const { w, control, id, update, history } = await withService(t)
  await update('web:2')
  await update('web:3')
  for (const [number, image] of [
    [1, 'web:1'],
    [2, 'web:2'],
  ] as const) {
    await control.updateService({ ...change, id, rollback: true, revision: number }, caller)
    await w.run(SECOND)
    const { service } = await control.getService({ id }, caller)
    t.equal(service?.spec?.task?.container?.image, image)
    t.match((await history()).at(-1), { message: `rollback to revision ${number}` })
  }
  const before = (await history()).length
  await control.updateService({ ...change, id, rollback: true, revision: 2 }, caller)
  await w.run(SECOND)
  t.equal((await history()).length, before, 'rolling back to the current spec adds no revision')
  await t.rejects(control.updateService({ ...change, id, rollback: true, revision: 99 }, caller), {
    code: 'NotFound',
    message:
      'service web has no revision 99; to list its revisions, run: skein service history web',
  })
})

t.test(
  'prunes the oldest revisions except pinned ones, and deletes all revisions with the service',
  async t => {
    const { w, control, id, update, history } = await withService(t)
    await control.pinRevision({ id: 'web', number: 1, pinned: true }, caller)
    const cluster = await control.getCluster({}, caller)
    const spec = { ...cluster.cluster?.spec, revisionLimit: 3 }
    await w.store.update(tx => {
      const now = tx.cluster()
      tx.update('cluster', { ...now, spec: make(v1.ClusterSpec, spec) }, { spec: true })
    })
    for (let version = 2; version <= 6; version++) await update(`web:${version}`)
    t.same(
      (await history()).map(({ number }) => number),
      [1, 4, 5, 6],
    )
    await control.removeService({ id }, caller)
    await w.run(SECOND)
    t.same(
      w.store.view(tx => tx.list('revision')),
      [],
    )
  },
)

t.test('two concurrent changes create two revisions', async t => {
  const { w, control, id, history } = await withService(t)
  await control.updateService({ ...change, id, spec: withImage('web:2') }, caller)
  await control.updateService({ ...change, id, spec: withImage('web:3') }, caller)
  await w.run(SECOND)
  t.same(
    (await history()).map(({ spec }) => spec?.task?.container?.image),
    ['web:1', 'web:2', 'web:3'],
  )
})

t.test('a service of an earlier release gets a revision with its next change', async t => {
  const w = await aWorld(t, ['n1'])
  await w.create(aService('web'))
  await w.run(SECOND)
  const revisions = () => w.store.view(tx => tx.list('revision'))
  t.same(revisions(), [])
  const control = controlOf(w)
  t.match((await control.listRevisions({ id: 'web' }, caller)).revisions, [{ number: 1 }])
  await control.updateService({ ...change, id: 'web', spec: withImage('web:2') }, caller)
  t.match(revisions(), [{ number: 1, spec: { annotations: { name: 'web' } } }, { number: 2 }])
})

t.test('a revision is in the transaction of its spec, and reports that version', async t => {
  const { w, control, id, history } = await withService(t)
  const { service } = await control.updateService(
    { ...change, id, spec: withImage('web:2') },
    caller,
  )
  const version = service?.meta?.specVersion
  t.equal(w.store.view(tx => tx.get('revision', `${id}.2`))?.meta?.version, version)
  t.equal((await history()).at(-1)?.specVersion, version)
})

t.test(
  'a revision that does not fit in a transaction with two large specs is stored separately',
  async t => {
    const { w, control, id } = await withService(t)
    const args = Array.from({ length: 6 }, () => 'x'.repeat(110_000))
    for (const image of ['web:2', 'web:3']) {
      const spec = aSpec('web', { task: { container: { image, args } } })
      await control.updateService({ ...change, id, spec }, caller)
    }
    t.equal(w.store.view(tx => tx.get('revision', `${id}.3`))?.author, 'm1')
  },
)

t.test("a stack's secret or config is retained as long as a revision references it", async t => {
  const w = await aWorld(t, ['n1'])
  const control = controlOf(w)
  const deploy = async (text: string) => {
    const services = [
      aSpec('shop_web', {
        task: { container: { image: 'web:1', configs: [{ configName: 'shop_conf' }] } },
      }),
    ]
    const configs = [{ name: 'shop_conf', spec: make(v1.ConfigSpec, { data: Buffer.from(text) }) }]
    const request = make(v1.DeployStackRequest, { name: 'shop', services, configs })
    await control.deployStack(request, caller)
    await w.run(30 * SECOND)
  }
  for (const text of ['a', 'b', 'c', 'd']) await deploy(text)
  const contents = () =>
    w.store
      .view(tx => tx.list('config'))
      .map(({ spec }) => Buffer.from(spec?.data ?? []).toString())
  t.same(contents(), ['a', 'b', 'c', 'd'])
  await control.updateService({ ...change, id: 'shop_web', rollback: true, revision: 1 }, caller)
  const { service } = await control.getService({ id: 'shop_web' }, caller)
  const used = service?.spec?.task?.container?.configs?.[0]?.configId
  t.equal(used, w.store.view(tx => tx.list('config'))[0]?.id)
})

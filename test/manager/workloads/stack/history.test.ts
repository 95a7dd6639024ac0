// Goal: a stack can be rolled back completely to any retained revision in one transaction.
// Method: call the Control API on an in-memory store, while running the cleanup loop for objects
// that a stack no longer declares.
import t, { type Test } from 'tap'
import { Registry } from 'prom-client'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { stackReconciler } from '../../../../manager/workloads/stack/lifecycle/reconciler.ts'
import { make } from '../../../../proto/codec.ts'
import { StackChange, v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aSpec, bench, caller } from '../../api/fixture.ts'
import { convertState } from '../../../../manager/upgrade/convert.ts'

async function withStack(t: Test, logFormat = LOG_FORMAT) {
  const b = await bench()
  const withFormat = (format: number) =>
    b.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: format }))
  await withFormat(logFormat)
  const outside = { random: seededRandom(1), log: silentLog, registry: new Registry() }
  const keeper = stackReconciler(loopDeps({ ...b, ...outside, isReachable: async () => false }))
  keeper.start()
  t.teardown(() => keeper.stop())
  const settle = async (): Promise<void> => {
    for (let turns = 0; turns < 20; turns++) {
      b.clock.advance(60)
      await new Promise(resolve => setImmediate(resolve))
    }
  }
  const deploy = async (version: number, message = '') => {
    const payload = (kind: string) => ({
      name: `shop_${kind}`,
      spec: { annotations: { name: '' }, data: Buffer.from(`${kind} of version ${version}`) },
    })
    const container = {
      image: `shop:${version}`,
      configs: [{ configName: 'shop_conf', file: { name: '/conf' } }],
      secrets: [{ secretName: 'shop_pw', file: { name: 'pw' } }],
      pull: { registryAuth: 'password of the registry' },
    }
    const task = { container, networks: [{ target: 'shop_net' }] }
    const extra = version % 2 === 0 ? [aSpec('shop_extra')] : []
    const request = make(v1.DeployStackRequest, {
      name: 'shop',
      networks: [{ name: 'shop_net', spec: { annotations: { name: '' }, driver: 'overlay' } }],
      configs: [payload('conf')],
      secrets: [payload('pw')],
      services: [aSpec('shop_web', { task }), ...extra],
      prune: true,
      message,
    })
    await b.control.deployStack(request, caller)
    await settle()
  }
  /** Returns the mounted content that the stack's containers would see. */
  const mounted = () =>
    b.store.view(tx =>
      tx.list('service').map(({ spec }) => {
        const { image = '', configs = [], secrets = [] } = spec?.task?.container ?? {}
        const data = [
          ...configs.map(({ configId }) => tx.get('config', configId)?.spec?.data),
          ...secrets.map(({ secretId }) => tx.get('secret', secretId)?.spec?.data),
        ]
        return [image, ...data.map(bytes => Buffer.from(bytes ?? []).toString())]
      }),
    )
  const back = async (revision: number) => {
    const request = { name: 'shop', revision, dryRun: false, message: '' }
    const answer = await b.control.rollBackStack(request, caller)
    await settle()
    return answer
  }
  const history = async () =>
    (await b.control.listStackRevisions({ name: 'shop' }, caller)).revisions ?? []
  return { ...b, deploy, mounted, back, history, settle, withFormat }
}

t.test('rolling back and forth across 20 revisions restores identical content', async t => {
  const s = await withStack(t)
  const seen = new Map<number, unknown>()
  for (let version = 1; version <= 20; version++) {
    await s.deploy(version)
    seen.set(version, s.mounted())
  }
  await s.control.updateCluster(
    {
      ...make(v1.UpdateClusterRequest, {}),
      spec: make(v1.ClusterSpec, {
        ...s.store.view(tx => tx.cluster().spec),
        revisionLimit: 100,
      } as never),
    },
    caller,
  )
  for (const version of [...seen.keys()].toReversed().concat([...seen.keys()])) {
    await s.back(version)
    t.same(s.mounted(), seen.get(version), `version ${version}`)
  }
})

t.test('a revision has its author and reason, and no secret', async t => {
  const s = await withStack(t)
  await s.deploy(1, 'first')
  await s.deploy(1, 'nothing new')
  await s.deploy(2, 'second')
  const all = await s.history()
  t.match(all, [
    { number: 1, author: 'm1', message: 'first', atMs: Number },
    { number: 2, message: 'second' },
  ])
  t.equal(all.length, 2)
  const text = JSON.stringify(all)
  t.notMatch(text, /password of the registry|pw of version/)
  t.notMatch(text, Buffer.from('pw of version 1').toString('base64'))
})

t.test('a rollback is one transaction, and a dry run changes nothing', async t => {
  const s = await withStack(t)
  await s.deploy(1)
  await s.deploy(2)
  const before = s.store.version
  const dry = { name: 'shop', revision: 1, dryRun: true, message: '' }
  const plan = await s.control.rollBackStack(dry, caller)
  t.equal(s.store.version, before)
  const answer = await s.control.rollBackStack({ ...dry, dryRun: false }, caller)
  t.equal(s.store.version, before + 1)
  t.same(answer.steps, plan.steps)
  t.match(
    answer.steps?.find(({ name }) => name === 'shop_extra'),
    { change: StackChange.TAKE_OUT },
  )
  t.match((await s.history()).at(-1), { number: 3, message: 'rollback to revision 1' })
  await t.rejects(s.back(9), {
    code: 'NotFound',
    message: 'stack shop has no revision 9; to list its revisions, run: skein stack history shop',
  })
})

t.test('prunes the oldest unpinned revisions and the objects that only they reference', async t => {
  const s = await withStack(t)
  await s.store.update(tx => {
    const cluster = tx.cluster()
    const spec = make(v1.ClusterSpec, { ...cluster.spec, revisionLimit: 2 } as never)
    tx.update('cluster', { ...cluster, spec }, { spec: true })
  })
  await s.deploy(1)
  await s.control.pinStackRevision({ name: 'shop', number: 1, pinned: true }, caller)
  for (const version of [3, 5, 7]) await s.deploy(version)
  t.same(
    (await s.history()).map(({ number }) => number),
    [1, 3, 4],
  )
  await s.settle()
  // The services in this test have no revisions of their own, and keep their previous spec.
  t.equal(s.store.view(tx => tx.list('config')).length, 3)
  await s.control.removeStack({ name: 'shop' }, caller)
  await s.settle()
  t.same(
    s.store.view(tx => [...tx.list('revision'), ...tx.list('config'), ...tx.list('stack')]),
    [],
  )
})

t.test('a stack of an earlier release gets a revision when the state is converted', async t => {
  const s = await withStack(t, 2)
  await s.deploy(1)
  await s.store.update(tx => tx.list('revision').forEach(({ id }) => tx.delete('revision', id)))
  await convertState(s.store, 'm1', 0)
  t.match(await s.history(), [
    { number: 1, stack: { services: { length: 1 }, payloads: { length: 2 } } },
  ])
  await s.deploy(2)
  await s.back(1)
  t.match(s.mounted(), [['shop:1', 'conf of version 1', 'pw of version 1']])
})

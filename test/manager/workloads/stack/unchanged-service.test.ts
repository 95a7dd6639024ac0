// Goal: an atomic deploy is rolled back if it breaks an unchanged service, and only then.
// Method: run the leader's loops in virtual time, and crash `web` around a deploy of `db`.
import t, { type Test } from 'tap'
import { NodeState, TaskState } from '../../../../proto/index.ts'
import { isProvisional } from '../../../../services/release/deploy-outcome.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, spec } from './fixture.ts'

const file = (db: string) => [spec('db', db), spec('web', 'v1')]

async function aShop(t: Test, nodes?: string[]) {
  const s = await aStack(t, nodes)
  await s.deploy(file('v1'))
  const breakWeb = (): void => {
    s.failing.add('web v1')
    for (const task of s.w.running(s.service('web').id))
      s.w.agent(task.nodeId).report(task, TaskState.FAILED)
  }
  return { ...s, breakWeb }
}

for (const seconds of [0, 45])
  t.test(`a crash loop that begins ${seconds} s after the deploy rolls it back`, async t => {
    const s = await aShop(t)
    await s.start(file('v2'), ATOMIC)
    await s.run(seconds * SECOND)
    s.breakWeb()
    for (let left = 120; left > 0 && s.revisions().length < 3; left--) await s.run(SECOND)
    t.match(s.results()[1], /^rolled back to revision 1: web failed\nweb: .*did not change/)
    t.match(s.revisions()[2]?.outcome?.services, [{ name: 'db' }, { name: 'web' }])
    s.failing.delete('web v1')
    await s.settle()
    t.same(s.running(), { db: 'v1', web: 'v1' })
    t.equal(s.results()[2], 'succeeded')
  })

type Shop = Awaited<ReturnType<typeof aShop>>
const HARMLESS: Record<string, (s: Shop) => Promise<void>> = {
  async 'was failing before'(s) {
    s.breakWeb()
    await s.run(SECOND)
    await s.deploy(file('v2'), ATOMIC)
  },
  async 'recovers soon after the changed service is up'(s) {
    await s.start(file('v2'), ATOMIC)
    s.breakWeb()
    await s.settle()
    await s.run(15 * SECOND)
    s.failing.delete('web v1')
  },
  async 'fails after the first minute'(s) {
    await s.deploy(file('v2'), ATOMIC)
    await s.run(70 * SECOND)
    s.breakWeb()
  },
  async 'fails in a deploy that is not atomic'(s) {
    await s.deploy(file('v2'))
    s.breakWeb()
  },
}

for (const [name, act] of Object.entries(HARMLESS))
  t.test(`a service that ${name} undoes nothing`, async t => {
    const s = await aShop(t)
    await act(s)
    await s.run(150 * SECOND)
    t.same(s.results(), ['succeeded', 'succeeded'])
    t.notOk(isProvisional(s.revisions()[1]?.outcome))
  })

t.test('a service that fails while another one has lost its node undoes nothing', async t => {
  const s = await aStack(t, ['n1', 'n2'])
  const on = (node: string) => ({ task: { placement: { constraints: [`node.id==${node}`] } } })
  const pinned = (api: string) => [
    spec('api', api, on('n1')),
    spec('web', 'v1', on('n1')),
    spec('db', 'v1', on('n2')),
  ]
  await s.deploy(pinned('v1'))
  await s.deploy(pinned('v2'), ATOMIC)
  await s.w.store.update(tx => {
    const node = tx.get('node', 'n2')
    if (!node?.status) throw new Error('n2 has no status')
    const status = { ...node.status, state: NodeState.DOWN, sinceMs: s.w.clock.now() }
    tx.update('node', { ...node, status })
  })
  s.failing.add('web v1')
  for (const task of s.w.running(s.service('web').id))
    s.w.agent('n1').report(task, TaskState.FAILED)
  await s.run(150 * SECOND)
  t.same(s.results(), ['succeeded', 'succeeded'])
})

// Goal: a lost node or a failing dependency does not roll back a good atomic deploy.
// Method: run the leader's loops in virtual time, and cut off an agent during a deploy.
import t, { type Test } from 'tap'
import type { ServiceSpecInit } from '../../../../proto/index.ts'
import { SECOND } from '../../world.ts'
import { aStack, ATOMIC, spec } from './fixture.ts'

const on = (node: string) => ({ task: { placement: { constraints: [`node.id==${node}`] } } })

/** Loses n2 for long enough that the second deploy could be given up. */
async function interrupted(t: Test, first: ServiceSpecInit[], second: ServiceSpecInit[]) {
  const s = await aStack(t, ['n1', 'n2', 'n3'])
  await s.deploy(first)
  s.w.agent('n2').hangs = true
  await s.start(second, ATOMIC)
  await s.run(SECOND)
  s.w.agent('n2').cut()
  await s.run(110 * SECOND)
  const recover = async (): Promise<void> => {
    t.same(s.results(), ['succeeded', 'in progress'])
    s.failing.clear()
    s.w.agent('n2').hangs = false
    s.w.agent('n2').connect()
    await s.settle()
    t.same(s.results(), ['succeeded', 'succeeded'])
  }
  return { ...s, recover }
}

t.test('a new service waits for its node', async t => {
  const api = spec('api', 'v1', on('n1'))
  const s = await interrupted(t, [api], [api, spec('web', 'v1', on('n2'))])
  await s.recover()
})

t.test('an update waits for its node', async t => {
  const s = await interrupted(t, [spec('web', 'v1', on('n2'))], [spec('web', 'v2', on('n2'))])
  await s.recover()
})

t.test('the deploy waits for a dependency', async t => {
  const db = spec('db', 'v1', on('n2'))
  const web = spec('web', 'bad', { ...on('n1'), rollout: { dependsOn: [{ service: 'db' }] } })
  const s = await interrupted(t, [db], [db, web])
  await s.recover()
})

t.test('a lost node does not hide a mistake', async t => {
  for (const mistake of [spec('new', 'v1', on('none')), spec('new', 'bad', on('n1'))]) {
    const s = await interrupted(t, [spec('api', 'v1')], [spec('api', 'v1'), mistake])
    t.match(s.results()[1], /^rolled back to revision 1: new failed/)
  }
})

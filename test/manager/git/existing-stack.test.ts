// Goal: a stack that was deployed by hand before it was linked keeps track of its commit.
// Method: link a stack to a commit with the same content, in virtual time, and roll back to it.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, web } from './fixture.ts'

async function linkedLater(t: Test, image = 'v1', isEdited = false) {
  const s = await aLinkedStack(t)
  const request = make(v1.DeployStackRequest, { name: 'shop', services: [web('v1')] })
  await s.control.deployStack(request, caller)
  if (isEdited) {
    const { id, spec } = s.service('shop_web')
    const edit = { id, spec: { ...spec, task: web(image).task } }
    await s.control.updateService(make(v1.UpdateServiceRequest, edit), caller)
  }
  await s.push('c1', [web(image)], 90 * SECOND)
  await s.link()
  await s.run(90 * SECOND)
  const commits = async () => {
    const { revisions } = await s.control.listStackRevisions({ name: 'shop' }, caller)
    return revisions?.map(({ commit }) => commit ?? '')
  }
  return { ...s, commits }
}

t.test('a bad commit is rolled back to the commit that was linked', async t => {
  const s = await linkedLater(t)
  await s.push('c2', [web('bad')], 120 * SECOND)
  t.same([s.image(), (await s.status()).commit], ['v1', 'c1'])
  t.same(await s.commits(), ['c1', 'c2', 'c1'])
})

t.test('a manual rollback returns to that commit too', async t => {
  const s = await linkedLater(t)
  await s.push('c2', [web('v2')], 120 * SECOND)
  await s.control.rollBackStack({ name: 'shop', revision: 1, dryRun: false, message: '' }, caller)
  await s.run(20 * SECOND)
  t.same([s.image(), (await s.status()).commit], ['v1', 'c1'])
})

t.test('a revision keeps the first commit that matched it', async t => {
  const s = await linkedLater(t)
  await s.push('c2', [web('v1')])
  t.same([await s.commits(), (await s.status()).commit], [['c1'], 'c2'])
})

t.test('a revision with other content gets no commit', async t => {
  const s = await linkedLater(t, 'v2')
  t.same(await s.commits(), ['', 'c1'])
})

t.test('nor does one whose service was changed by hand to match the commit', async t => {
  const s = await linkedLater(t, 'v2', true)
  t.same([await s.commits(), (await s.status()).commit], [[''], 'c1'])
})

// Goal: a rollback that would add a second writer names a flag that it has, and the flag works.
// Method: force a revision with two writers of an exclusive volume, remove one, and roll back.
import t from 'tap'
import { v1 } from '../../../../proto/index.ts'
import { aLeader, requestOf, ROOT } from '../../isolation/fixture.ts'

const HOLDER = `volumes: { db: {} }
services:
  a: { image: v1, volumes: ["db:/data"], x-skein: { volumes: { db: { exclusive: true } } } }
`
const BOTH = `${HOLDER}  b: { image: v1, volumes: ["db:/data"] }\n`

t.test('a rollback to a forced revision can be forced too', async t => {
  const s = await aLeader(t)
  await s.call(ROOT, 'deployStack', { ...requestOf('shop', BOTH), force: true })
  await s.deploy(ROOT, 'shop', HOLDER)
  const request = { name: 'shop', revision: 1 }
  await t.rejects(
    s.call(ROOT, 'rollBackStack', request),
    /shop_b could write.*as in: skein stack rollback shop --force$/,
  )
  t.notOk(s.service('shop_b'))
  const { steps } = await s.call(ROOT, 'rollBackStack', { ...request, force: true })
  t.match(
    steps.find(({ name }: { name: string }) => name === 'shop_b'),
    { marks: [{ kind: v1.StepMark.Kind.SECOND_WRITER }] },
  )
  t.ok(s.service('shop_b'))
})

// Goal: a mistake in a file costs a group of services at most one member.
// Method: run the leader's loops in virtual time, and compare the tasks before and after a deploy.
import t from 'tap'
import { NodeAvailability, TaskState, UpdateFailureAction } from '../../../proto/index.ts'
import { SECOND } from '../world.ts'
import { aGroup, FORMS, labelled, member } from './group-fixture.ts'

const of = FORMS['three services']
const CHANGED = { task: { container: { env: ['A=1'] } } }

for (const action of ['FAILURE_PAUSE', 'FAILURE_ROLLBACK'] as const)
  t.test(`${action}: a bad release stops at the first member`, async t => {
    const update = { failureAction: UpdateFailureAction[action], parallelism: 1, monitorMs: 5_000 }
    const g = await aGroup(t, of('db:1', { update }))
    const before = g.tasks().map(({ id }) => id)
    for (const agent of g.w.agents.values())
      agent.outcome = task =>
        task.spec?.container?.env.includes('A=1') ? TaskState.FAILED : TaskState.RUNNING
    await g.deploy(of('db:1', { update, ...CHANGED }))
    await g.run(30 * SECOND)
    const [replaced, ...others] = g.tasks().filter(({ id }) => !before.includes(id))
    t.same([others, g.tasks().length], [[], 3])

    g.startAs(TaskState.RUNNING)
    const fixed = { task: { container: { env: ['A=2'] } } }
    await g.deploy(
      [1, 2, 3].map(n =>
        member(`db${n}`, 'db:1', `data${n}`, {
          update,
          ...(replaced?.serviceName === `db${n}` ? fixed : CHANGED),
        }),
      ),
    )
    await g.run(30 * SECOND)
    const settings = g.tasks().flatMap(task => task.spec?.container?.env ?? [])
    t.same(
      [settings.toSorted(), g.seen.fewest],
      [['A=1', 'A=1', 'A=2'], 2],
      'a fix for that member continues it',
    )
  })

t.test('another image for one member does not restart all of them together', async t => {
  const g = await aGroup(t, of('db:1'))
  const file = (more: object) => of('db:1', more).with(0, member('db1', 'fork:1', 'data1', more))
  await t.rejects(g.start(file(CHANGED)), /group db.*would stop together\. Set x-skein.group to db/)
  t.match((await g.start(file({}), { dryRun: true })).warnings?.join(), /would leave the group/)
  await t.resolves(g.start(of('fork:1'), { dryRun: true }))
  await g.deploy(file({ ...CHANGED, ...labelled({ 'skein.group': 'db' }) }))
  t.same([g.versions().map(String).toSorted(), g.seen.fewest], [['db:1', 'db:1', 'fork:1'], 2])
})

t.test("a member is not pointed at another member's volume", async t => {
  const g = await aGroup(t, of('db:1'))
  const file = (more: object) => of('db:1').with(1, member('db2', 'db:1', 'data1', more))
  await t.rejects(g.start(file({})), /db2.*would write to .*data1, which has the data of db1/)
  await t.resolves(g.start(file(labelled({ 'skein.group': 'false' }))))
})

t.test('a member that is scaled to zero counts as down', async t => {
  const g = await aGroup(t, of('db:1'))
  await g.deploy(
    of('db:1').with(0, member('db1', 'db:1', 'data1', { replicated: { replicas: 0 } })),
  )
  await g.set(g.tasks()[0]?.nodeId ?? '', NodeAvailability.DRAIN)
  await g.run(5 * SECOND)
  t.equal(g.seen.fewest, 2)
  t.match(g.waits().join(), /waiting for db1 of group db, which is scaled to 0/)
})

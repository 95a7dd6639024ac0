// Goal: a mistake in a file costs a group of services at most one member.
// Method: run the leader's loops in virtual time, and compare the tasks before and after a deploy.
import t from 'tap'
import { TaskState, UpdateFailureAction, WaitReason } from '../../../proto/index.ts'
import { SECOND } from '../world.ts'
import { aGroup, FORMS, member } from './group-fixture.ts'
import { spec } from '../workloads/stack/fixture.ts'
import { hasUnrecordedArbiters, recordArbiters } from '../../../manager/upgrade/arbiters.ts'
import { stopTogether } from '../../../manager/gate/stop.ts'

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

t.test('a deploy that dissolves a group still replaces one member at a time', async t => {
  const g = await aGroup(t, of('db:1'))
  const file = [1, 2, 3].map(n => member(`db${n}`, `fork${n}:1`, `data${n}`, {}))
  t.match((await g.start(file, { dryRun: true })).warnings?.join(), /would leave the group/)
  await g.deploy(file)
  await g.run(60 * SECOND)
  t.same(
    [g.versions().map(String).toSorted(), g.seen.fewest],
    [['fork1:1', 'fork2:1', 'fork3:1'], 2],
  )
  t.notOk(
    g.tasks().some(task => task.spared),
    'the group ends with the deploy',
  )
})

for (const image of ['db:1', 'fork:1'])
  t.test(`members that are renamed together, to ${image}, stop one at a time`, async t => {
    const g = await aGroup(t, of('db:1'))
    const names = () => g.tasks().map(task => task.serviceName)
    g.startAs(TaskState.STARTING)
    await g.start(
      [1, 2, 3].map(n => member(`db-new${n}`, image, `data${n}`, {})),
      { prune: true },
    )
    await g.run(120 * SECOND)
    t.match(names(), [/^db\d$/, /^db\d$/], 'the others wait for the first successor')
    g.startAs(TaskState.RUNNING)
    await g.run(60 * SECOND)
    t.same([names().toSorted(), g.seen.fewest], [['db-new1', 'db-new2', 'db-new3'], 2])
  })

t.test('renamed members without data keep running until the new ones are healthy', async t => {
  const file = (prefix: string) =>
    [1, 2, 3].map(n =>
      spec(prefix + n, 'db:1', {
        annotations: { name: prefix + n, labels: { 'skein.group': 'db' } },
      }),
    )
  const g = await aGroup(t, file('db'))
  g.startAs(TaskState.STARTING)
  await g.start(file('db-new'), { prune: true })
  await g.run(30 * SECOND)
  t.equal(g.seen.fewest, 3)
  g.startAs(TaskState.RUNNING)
  await g.run(30 * SECOND)
  t.same(
    g
      .tasks()
      .map(task => task.serviceName)
      .toSorted(),
    ['db-new1', 'db-new2', 'db-new3'],
  )
})

t.test('the replicas of a renamed service pass one at a time', async t => {
  const g = await aGroup(t, FORMS['three replicas']('db:1'))
  const file = [member('db-new', 'db:1', 'data{{.Task.Slot}}', { replicated: { replicas: 3 } })]
  const { steps } = await g.start(file, { prune: true })
  t.match(steps?.find(({ name }) => name === 'db-new')?.details?.join(), /one replica at a time/)
  await g.run(90 * SECOND)
  t.same(
    [g.tasks().map(task => task.serviceName), g.seen.fewest],
    [['db-new', 'db-new', 'db-new'], 2],
  )
})

t.test("the plan warns of a member that is pointed at another member's volume", async t => {
  const g = await aGroup(t, of('db:1'))
  const { warnings } = await g.start(of('db:1').with(1, member('db2', 'db:1', 'data1', {})))
  t.match(warnings?.join(), /db2.*would write to .*data1, which has the data of db1/)
})

t.test('a service that is scaled to zero does not hold up the others', async t => {
  const g = await aGroup(t, of('db:1'))
  const file = (image: string) =>
    of(image).with(0, member('db1', image, 'data1', { replicated: { replicas: 0 } }))
  await g.deploy(file('db:1'))
  await g.start(file('db:2'))
  await g.run(60 * SECOND)
  t.same([g.versions(), g.seen.fewest], [['db:2', 'db:2'], 1])
})

for (const wasMember of [true, false])
  t.test(
    `an unnamed arbiter that 0.5 ${wasMember ? 'inferred is kept' : 'never saw is no member'}`,
    async t => {
      const more = { task: { container: { args: ['mongod', '--replSet', 'a'] } } }
      const file = (image: string) => [
        ...[1, 2].map(n => member(`db${n}`, image, `data${n}`, more)),
        spec('db3', image, more),
      ]
      const g = await aGroup(t, file('db:1'))
      const before = g.tasks().map(({ id }) => id)
      await g.w.store.update(tx => {
        for (const task of tx.list('task')) tx.update('task', { ...task, spared: wasMember })
        recordArbiters(tx)
      })
      await g.run(30 * SECOND)
      t.same(
        g.tasks().map(({ id }) => id),
        before,
        'no task restarts',
      )
      t.notOk(g.w.store.view(hasUnrecordedArbiters))
      for (const image of ['db:2', 'db:3']) {
        const { steps } = await g.deploy(file(image))
        t.equal(/if it votes with them/.test(JSON.stringify(steps)), !wasMember, 'advice')
        await g.run(30 * SECOND)
      }
      t.same([g.versions(), g.seen.fewest === 2], [['db:3', 'db:3', 'db:3'], wasMember])
    },
  )

t.test('the gate stops no second member, even for a caller that has checked nothing', async t => {
  const g = await aGroup(t, of('db:1'))
  await g.run(30 * SECOND)
  const waits = await g.w.store.update(tx =>
    g
      .tasks()
      .map(task => stopTogether(tx, [task], () => ({ cause: 'backup' }), { nowMs: 1 })?.reason),
  )
  t.same([waits, g.seen.fewest], [[undefined, WaitReason.WAIT_GROUP, WaitReason.WAIT_GROUP], 2])
})

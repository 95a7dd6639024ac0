// Goal: a command that leaves an anonymous volume behind says so, and says how to get it back.
// Method: run the leader's loops with in-memory agents, in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, NodeAvailability, TaskState, v1 } from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { aSpec } from '../../api/fixture.ts'
import { LOCAL } from '../../workloads/drain/cluster.ts'
import { SECOND } from '../../world.ts'
import { volumeCluster } from './volume-cluster.ts'

const db = (image = 'db:1', name = 'shop_db') => aSpec(name, { task: { container: { image } } })

function withVolume(image: string, source: string, target: string) {
  const mounts = [
    { type: MountType.VOLUME, source, target, volumeLabels: { [STACK_LABEL]: 'shop' } },
  ]
  return aSpec('shop_db', { task: { container: { image, mounts } } })
}

t.test('a volume that is mounted by name is not left behind', async t => {
  const { deploy, task, volumeOf } = await volumeCluster(t)
  await deploy(db())
  t.same((await deploy(withVolume('db:1', volumeOf(task()), '/data'))).warnings, [])
})

t.test('a rename with --prune names the volume, its node and how to get it back', async t => {
  const { deploy, task, volumeOf } = await volumeCluster(t)
  await deploy(db())
  const renamed = db('db:1', 'shop_postgres')
  t.same((await deploy(renamed, { dryRun: true })).warnings, [])
  const { warnings } = await deploy(renamed, { prune: true, dryRun: true })
  t.match(warnings, [`${volumeOf(task())} (/data) on ${task().nodeId}`])
  t.match(warnings, [
    /^service shop_db: .*rollback brings them back.*volume restore --set-aside/,
    /^service shop_postgres: .*empty/,
  ])
})

t.test('a renewal names the old volume, and only a rollback across it warns', async t => {
  const { control, deploy, task, volumeOf } = await volumeCluster(t)
  await deploy(db())
  const old = `${volumeOf(task())} (/data) on ${task().nodeId}`
  const { warnings } = await deploy(db(), { renewAnonymousVolumes: true })
  t.match(warnings, [old])
  t.match(warnings, [/rollback does not bring/])
  await deploy(db('db:2'))
  const rollBack = async (revision: number) => {
    const request = make(v1.RollBackStackRequest, { name: 'shop', revision })
    return (await control.rollBackStack(request, LOCAL)).warnings?.join()
  }
  t.notMatch(await rollBack(2), /was renewed/)
  t.match(await rollBack(1), /was renewed/)
})

for (const command of ['volume move', 'drain'])
  t.test(`a ${command} takes the named volume and the anonymous one`, async t => {
    const { w, control, deploy, task, volumeOf, plan, drain, node, losses } = await volumeCluster(t)
    for (const agent of w.agents.values())
      agent.outcome = ({ spec }) =>
        spec?.container?.image === 'db:2' ? TaskState.FAILED : TaskState.RUNNING
    for (const image of ['db:1', 'db:2']) await deploy(withVolume(image, 'files', '/files'))
    await control.rollBackStack(make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }), LOCAL)
    await w.run(8 * SECOND)
    const first = task()
    if (command === 'drain') {
      t.match((await plan(first.nodeId, true)).steps, [{ text: /with its data:/ }])
      await drain(first.nodeId, true)
    } else {
      await control.moveVolume(make(v1.MoveVolumeRequest, { id: 'files' }), LOCAL)
    }
    await w.run(10 * SECOND)
    t.equal(task().nodeId, first.nodeId === 'n1' ? 'n2' : 'n1')
    t.equal(node(first.nodeId).spec?.availability === NodeAvailability.DRAIN, command === 'drain')
    t.same([volumeOf(task()), losses()], [volumeOf(first), []])
  })

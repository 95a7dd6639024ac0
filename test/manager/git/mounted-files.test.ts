// Goal: a commit that changes an individually mounted file rolls out its services, exactly once.
// Method: a scripted repository in virtual time. The test announces uploads as the CLI does.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { MountType, v1 } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { SECOND } from '../world.ts'
import { aLinkedStack, web } from './fixture.ts'

const VOLUME = { name: 'shop_path-conf', labels: { [STACK_LABEL]: 'shop' } }
const mounting = (name: string, volumeSubpath: string) => {
  const mounts = [{ type: MountType.VOLUME, source: VOLUME.name, target: '/conf', volumeSubpath }]
  return aSpec(name, { task: { container: { image: 'v1', mounts } } })
}
const MOUNTING = [mounting('shop_db', 'db.conf'), mounting('shop_all', '')]
const SERVICES = [...MOUNTING, web('v1')]
const MANUAL = { ...make(v1.DeployStackRequest, { name: 'shop' }), services: SERVICES }

/** Links a stack that was deployed manually. */
async function deployed(t: Test) {
  const s = await aLinkedStack(t)
  const upload = (...mountedFiles: string[]) => {
    const fields = { spec: { annotations: VOLUME }, nodeId: 'n1', beginsChange: true, mountedFiles }
    return s.control.prepareSeed(make(v1.PrepareSeedRequest, fields), caller)
  }
  await upload()
  await upload()
  await s.control.deployStack(MANUAL, caller)
  await s.push('c1', SERVICES, 0)
  await s.link()
  await s.run(15 * SECOND)
  const restarts = () =>
    ['shop_db', 'shop_all'].map(name => s.service(name).spec?.task?.forceUpdate)
  t.same([restarts(), await s.attempt()], [[0, 0], '1 c1 GIT_SUCCEEDED'])
  return { ...s, upload, restarts }
}

t.test('rolls out only the service that mounts the changed file', async t => {
  const s = await deployed(t)
  await s.upload('db.conf')
  await s.push('c2', SERVICES, 40 * SECOND)
  t.same([s.restarts(), await s.attempt()], [[1, 0], '2 c2 GIT_SUCCEEDED'])
  await s.push('readme', SERVICES)
  await s.upload()
  await s.push('other-file', SERVICES)
  t.same([s.restarts(), await s.attempt()], [[1, 0], '4 other-file GIT_SUCCEEDED'])
})

t.test('a new leader rolls out a file that the former leader uploaded', async t => {
  const s = await deployed(t)
  const finish = s.startBuild()
  await s.push('c2', SERVICES, 2 * SECOND)
  await s.upload('db.conf')
  await s.changeLeader()
  finish()
  await s.run(40 * SECOND)
  t.same([s.restarts(), await s.attempt()], [[1, 0], '3 c2 GIT_SUCCEEDED'])
})

t.test('a later commit rolls out a file that a rejected commit uploaded', async t => {
  const s = await deployed(t)
  await s.upload('db.conf')
  await s.push('c2', 'rejected')
  await s.upload()
  await s.push('c3', SERVICES)
  t.same(s.restarts(), [1, 0])
})

t.test('a rollback restarts a service that accepted the file, and a revert does not', async t => {
  const s = await deployed(t)
  await s.upload('db.conf')
  await s.push('c2', [...MOUNTING, web('bad')], 120 * SECOND)
  t.same(s.restarts(), [2, 0])
  await s.push('c3', SERVICES, 660 * SECOND)
  t.match(await s.attempt(), '3 c3')
  t.same(s.restarts(), [2, 0])
})

t.test('a manual deploy and its rollback restart nothing', async t => {
  const s = await deployed(t)
  await s.upload()
  await s.control.deployStack(MANUAL, caller)
  await s.push('c2', SERVICES)
  await s.control.rollBackStack(
    make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }),
    caller,
  )
  t.same(s.restarts(), [0, 0])
})

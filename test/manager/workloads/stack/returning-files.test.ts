// Goal: the files that a deploy has copied into a volume return with their service's revision.
// Method: announce uploads as the CLI does, and read which version the node is told to restore.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  UpdateFailureAction,
  v1,
  TaskState,
  DependencyCondition,
  RestartCondition,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { defaultUpdate } from '../../../../services/spec/defaults.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { caller } from '../../api/fixture.ts'
import { aStack, spec } from './fixture.ts'

const annotations = { name: 'shop_path-conf', labels: { [STACK_LABEL]: 'shop' } }
const mounts = [{ type: MountType.VOLUME, source: annotations.name, target: '/c', readOnly: true }]
const NEEDS_WEB = { rollout: { dependsOn: [{ service: 'web' }] } }
const ROLL_BACK = make(v1.UpdateServiceRequest, { id: 'web', rollback: true })

/** Deploys v1 with version 1 of the files, and then these images with version 2. */
async function released(t: Test, web: string, api: string, more = {}, isConnected = false) {
  const s = await aStack(t)
  await s.w.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const request = { spec: { annotations }, nodeId: 'n1', beginsChange: true }
  const upload = () => s.control.prepareSeed(make(v1.PrepareSeedRequest, request), caller)
  const reverts = new Map<number, number>()
  s.w.store.watch(({ changes }) => {
    for (const { kind, after } of changes)
      if (kind === 'volume' && typeof after?.seed?.revertTo === 'number')
        reverts.set(after.seed.version, after.seed.revertTo)
  })
  const settings = { ...more, task: { container: { mounts } } }
  const apiSettings = { ...settings, ...(isConnected && NEEDS_WEB) }
  await upload()
  await upload()
  await s.deploy([spec('web', 'v1', settings), spec('api', 'v1', apiSettings)])
  await upload()
  const { steps } = await s.start([spec('web', web, settings), spec('api', api, apiSettings)])
  await s.run(15_000)
  const imageOf = (name: string) =>
    s.w.store.view(tx => tx.resolve('service', name).spec?.task?.container?.image)
  const mismatched = async () =>
    (await problemsIn(s.w)).filter(each => /newer files/.test(each.message)).map(each => each.name)
  return {
    ...s,
    steps,
    mismatched,
    upload,
    imageOf,
    settings,
    reverts: () => [...reverts.values()],
  }
}

t.test('a fallback restores the old files, and a resume the new ones', async t => {
  const s = await released(t, 'bad', 'v1', {}, true)
  await s.control.pauseUpdate({ id: 'web', paused: false }, caller)
  t.same(s.reverts(), [1, 2])
})

t.test('a fallback leaves the files of an unconnected service alone', async t => {
  const s = await released(t, 'bad', 'v1')
  t.same([s.reverts(), await s.mismatched()], [[], ['web']])
  t.match(JSON.stringify(s.steps), /may stay for api; to roll back both, add x-skein: \{ atomic/)
  const { steps } = await s.start([spec('web', 'v3', s.settings), spec('api', 'v1', s.settings)])
  t.notMatch(JSON.stringify(steps), /may stay/, 'no advice unless the files change')
})

t.test('automatic rollbacks restore the files once', async t => {
  const update = { ...defaultUpdate(), failureAction: UpdateFailureAction.FAILURE_ROLLBACK }
  t.same((await released(t, 'bad', 'bad', { update })).reverts(), [1])
})

t.test('shared files return with the last service that has changed', async t => {
  const s = await released(t, 'v2', 'v2')
  const { warnings } = await s.control.updateService(ROLL_BACK, caller)
  t.match(warnings?.join(), /api may need.*skein stack rollback shop/)
  t.same(s.reverts(), [])
  t.same(await s.mismatched(), ['web'])
  await s.control.updateService({ ...ROLL_BACK, id: 'api' }, caller)
  t.same(await s.mismatched(), [])
  t.same(s.reverts(), [1])
})

t.test('the files of a deploy that is still uploading are left alone', async t => {
  const s = await released(t, 'v2', 'v1')
  await s.upload()
  await s.control.updateService(ROLL_BACK, caller)
  t.same(s.reverts(), [])
})

for (const action of ['FAILURE_PAUSE', 'FAILURE_ROLLBACK'] as const)
  t.test(`${action}: a service that was released with the same files stays`, async t => {
    const update = { ...defaultUpdate(), failureAction: UpdateFailureAction[action] }
    const s = await released(t, 'bad', 'v2', { update })
    t.same([s.reverts(), s.imageOf('api')], [[], 'v2'])
    t.same(await s.mismatched(), ['web'])
  })

t.test('a resume does not put the new files under a service that has returned', async t => {
  const s = await released(t, 'bad', 'v2')
  await s.control.updateService({ ...ROLL_BACK, id: 'api' }, caller)
  await s.run(15_000)
  await t.rejects(s.control.pauseUpdate({ id: 'web', paused: false }, caller), /deploy the stack/)
  t.same(s.reverts(), [1])
})

t.test('the files return once a migration has finished with them', async t => {
  const s = await released(t, 'v1', 'v1')
  const agent = s.w.agent('n1')
  const usual = agent.outcome
  agent.outcome = task => (task.serviceName === 'migrate' ? TaskState.RUNNING : usual(task))
  const condition = DependencyCondition.DEPENDENCY_COMPLETED
  await s.upload()
  await s.start([
    spec('api', 'v1', { ...s.settings, ...NEEDS_WEB }),
    spec('migrate', 'v2', {
      task: { ...s.settings.task, restart: { condition: RestartCondition.NONE } },
    }),
    spec('late', 'v1', { rollout: { dependsOn: [{ service: 'migrate', condition }] } }),
    spec('web', 'bad', s.settings),
  ])
  await s.run(15_000)
  t.same(s.reverts(), [])
  for (const task of s.w.store.view(tx => tx.tasksOfService(tx.resolve('service', 'migrate').id)))
    agent.report(task, TaskState.COMPLETE)
  await s.run(5_000)
  t.same(s.reverts(), [2])
})

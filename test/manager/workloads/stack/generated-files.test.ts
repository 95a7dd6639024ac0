// Goal: a rollback regenerates files that other services only read, and reruns nothing else.
// Method: run the leader's loops in virtual time, and list the runs of a service that completes.
import t from 'tap'
import {
  DependencyCondition,
  MountType,
  RestartCondition,
  TaskState,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { byAge } from '../../../../services/task/task.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec } from './fixture.ts'

const dependsOn = [{ service: 'assets', condition: DependencyCondition.DEPENDENCY_COMPLETED }]
const restart = { condition: RestartCondition.ON_FAILURE }
const mount = {
  type: MountType.VOLUME,
  source: 'static',
  target: '/static',
  volumeLabels: { [STACK_LABEL]: 'shop' },
}

for (const [readOnly, runs] of [
  [true, ['v1', 'v2', 'v1', 'v2']],
  [false, ['v1', 'v2']],
] as const)
  t.test(`the other service ${readOnly ? 'only reads' : 'writes to'} the volume`, async t => {
    const s = await aStack(t)
    s.w.agent('n1').outcome = task =>
      task.serviceName === 'assets' ? TaskState.COMPLETE : TaskState.RUNNING
    for (const image of ['v1', 'v2'])
      await s.deploy([
        spec('assets', image, { task: { restart, container: { mounts: [mount] } } }),
        spec('web', image, {
          rollout: { dependsOn },
          task: { container: { mounts: [{ ...mount, readOnly }] } },
        }),
      ])
    for (const revision of [1, 2]) await s.back(revision).then(() => s.run(20 * SECOND))
    const tasks = s.w.tasks(s.service('assets').id).toSorted(byAge)
    t.same(
      tasks.map(task => task.spec?.container?.image),
      runs,
    )
    t.same(s.results(), Array(4).fill('succeeded'))
  })

t.test(
  'a rerun that also migrates, and rejects the schema, does not block the rollback',
  async t => {
    const s = await aStack(t)
    const agent = s.w.agent('n1')
    let result: TaskState = TaskState.COMPLETE
    agent.outcome = task => (task.serviceName === 'assets' ? result : TaskState.RUNNING)
    agent.details = (_, state) => (state === TaskState.FAILED ? { container: { exitCode: 1 } } : {})
    for (const image of ['v1', 'v2'])
      await s.deploy([
        spec('assets', image, { task: { restart, container: { mounts: [mount] } } }),
        spec('web', image, {
          rollout: { dependsOn },
          task: { container: { mounts: [{ ...mount, readOnly: true }] } },
        }),
      ])
    result = TaskState.FAILED
    await s.back(1)
    await s.run(30 * SECOND)
    t.same([s.results()[2], s.running()['web']], ['succeeded', 'v1'])
    t.equal(s.w.tasks(s.service('assets').id).length, 3)
    t.match(await problemsIn(s.w), [{ name: 'assets', message: /code 1; ignored/ }])
  },
)

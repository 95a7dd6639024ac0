// Goal: tasks that return errors lose their traffic while they wait for their turn to fall back.
// Method: fail the responses of a group's new revision, and let only one member return.
import t from 'tap'
import { serversOf } from '../../../../agent/proxy/haproxy/plan/servers.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../../proto/index.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const ROUTE = make(v1.WebRoute, { host: 'a.test', port: 80 })
const web = (version: string) =>
  spec('web', 'app', {
    replicated: { replicas: 3 },
    task: {
      container: {
        mounts: [{ type: MountType.VOLUME, source: 'd{{.Task.Slot}}', target: '/d' }],
        env: [`V=${version}`],
      },
    },
    routes: [ROUTE],
    endpoint: { ports: [{ target: 80, published: 8080 }] },
  })

t.test('routes and ports prefer the first member that has returned', async t => {
  const { deploy, run, w, agent, service, served, members } = await aSite(t)
  const routed = () =>
    [...serversOf(ROUTE, members().endpoints, undefined).values()]
      .filter(({ isReady }) => isReady)
      .map(({ taskId }) => agent.tasks.get(taskId)?.spec?.container?.env[0]?.slice(2))
  await deploy(web('v1'))
  await deploy(web('v2'))
  await run(15 * SECOND)
  t.same(routed(), ['v2', 'v2', 'v2'])

  agent.outcome = () => TaskState.STARTING
  const { watch, id } = service('web')
  const responses = make(v1.ResponseCounts, { total: 30, errors: 30 })
  await w.store.update(tx =>
    tx.update('service', { ...tx.resolve('service', id), watch: watch && { ...watch, responses } }),
  )
  await run(8 * SECOND)
  t.same(routed(), ['v2', 'v2'], 'they serve while nothing else does')
  for (const task of w.store.view(tx => tx.tasksOfService(id)))
    if (task.status?.state === TaskState.STARTING) agent.report(task, TaskState.RUNNING)
  await run(2 * SECOND)
  t.ok(w.running(id).length > 1, 'the group keeps its members')
  t.same([routed(), served()[8080]], [['v1'], 'app:80'])
})

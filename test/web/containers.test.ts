// Goal: the console describes standalone containers correctly, and its commands match its requests.
// Method: convert tasks to rows as the manager does, and call the console's pure functions.
import t from 'tap'
import { rowOf } from '../../daemon/api/console/rows.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import {
  composeProjects,
  containerByReference,
  containerPath,
  containerViews,
} from '../../web/model/containers.ts'
import {
  appliesTo,
  fulfils,
  operationCommand,
  operationRequest,
  startOrder,
} from '../../web/screens/containers/operations.ts'
import { execCommand, shellQuery } from '../../web/screens/shell/request.ts'
import { aNode } from '../manager/world.ts'

const up = aNode('n1')

function row(
  name: string,
  container: InitOf<typeof v1.ContainerStatus> = { state: 'running' },
  labels: Readonly<Record<string, string>> = {},
): ConsoleTaskRow {
  const task = make(v1.Task, {
    id: `task-${name}`,
    containerWorkloadId: `id-${name}`,
    serviceName: name,
    nodeId: 'n1',
    desiredState: TaskState.RUNNING,
    spec: { container: { labels } },
    status: { state: TaskState.RUNNING, container: { containerId: `ab${name}`, ...container } },
  })
  return rowOf('task', task)
}
const views = (...rows: readonly ConsoleTaskRow[]) => containerViews(rows, new Map([['n1', up]]))
const compose = (service: string, dependsOn = '') => ({
  'com.docker.compose.project': 'blog',
  'com.docker.compose.service': service,
  'com.docker.compose.depends_on': dependsOn,
})

t.test('a container that has used up its restarts has failed', async t => {
  const exhausted = row('a', { state: 'exited', crashLoop: { restarts: 1, exitCode: 2 } })
  t.match(views(exhausted), [{ look: 'failed', text: 'exited (2)' }])
})

t.test('each container is listed once, with its state', async t => {
  const successor = { ...row('a', {}), id: 'next', order: 9, desired: TaskState.READY }
  const removed = { ...row('gone'), desired: TaskState.REMOVE }
  const list = views(
    row('b', { state: 'exited', exitCode: 2, health: 'unhealthy' }),
    successor,
    row('a'),
    removed,
  )
  t.same(
    list.map(({ task, text, health }) => [task.id, text, health]),
    [
      ['task-a', 'running', ''],
      ['task-b', 'exited (2)', ''],
    ],
  )
  for (const reference of ['a', 'id-a', 'task-a', 'aba'])
    t.equal(containerByReference(list, reference)?.name, 'a', reference)
  t.equal(containerByReference(list, 'ab'), undefined, 'an ambiguous prefix')
  t.equal(containerPath({ name: 'new', id: 'id-new' }), '/containers/id-new')
})

t.test("a name does not hide another container's ID", async t => {
  const name = 'c'.repeat(12)
  const named = { name, id: 'id-a', task: { id: 'task-a', containerId: 'a'.repeat(64) } }
  const other = { name: 'b', id: 'id-b', task: { id: 'task-b', containerId: 'c'.repeat(64) } }
  t.equal(containerByReference([named, other] as never, name)?.id, 'id-b')
  t.equal(containerPath(named), '/containers/id-a')
})

t.test('a project starts in dependency order', async t => {
  const list = views(
    row('app', { state: 'exited' }, compose('app', 'db:service_healthy:false,absent')),
    row('db', { state: 'running', health: 'starting' }, compose('db')),
    row('proxy', { state: 'exited' }, compose('proxy', 'app:service_started:false')),
  )
  const names = (groups: ReturnType<typeof startOrder>) =>
    groups.map(group => group.map(({ name }) => name))
  t.same(names(startOrder(list)), [['db'], ['app'], ['proxy']])
  const cycle = views(row('a', {}, compose('a', 'b')), row('b', {}, compose('b', 'a')))
  t.same(names(startOrder(cycle)), [['a', 'b']])
  t.same(
    list.map(view => fulfils('service_healthy', view)),
    [false, false, false],
  )
  t.same(
    list.map(view => fulfils('service_completed_successfully', view)),
    [true, false, true],
  )
  t.match(composeProjects(list), [{ name: 'blog', text: '1 of 3 running' }])
  t.equal(list[0]?.owner, 'blog', 'permissions apply to the project')
})

t.test('requests and equivalent commands have the same options', async t => {
  const list = views(row('a'))
  t.same(
    list.map(view => operationRequest('rm', view, true)),
    [['DELETE', '/api/docker/containers/aba?force=1&v=1']],
  )
  t.equal(operationCommand('rm', list, true), 'docker rm --force --volumes a')
  t.same(
    list.flatMap(view => [appliesTo('start', view), appliesTo('stop', view)]),
    [false, true],
  )
  const shell = { container: 'c1', user: 'www:www', command: ['sh', '-c', 'a & b'] }
  t.equal(execCommand(shell), "docker exec -it --user www:www c1 sh -c 'a & b'")
  t.same(new URLSearchParams(shellQuery(shell, { rows: 1, cols: 2 })).getAll('arg'), shell.command)
})

// Goal: container routes accept a slot name, unless a container has that name, and the port-forward
// route reaches only the container's node.
// Method: store a service and its tasks, and record the requests that fake engines receive.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { BODY, type Engine, ID, image, rig } from './engines.ts'

const { FAILED, READY, RUNNING, SHUTDOWN } = TaskState
const top: Engine = line => (line.endsWith('/top') ? { json: line } : image(line))

/** @param states the desired and observed states of the tasks of db.1, from oldest to newest */
async function withSlot(
  t: Test,
  states: readonly (readonly [TaskState, TaskState])[],
  engine: Engine = top,
) {
  const api = await rig(t, { m1: top, w1: engine })
  await api.store.update(tx => {
    tx.create('service', make(v1.Service, { id: 's1', spec: { annotations: { name: 'db' } } }))
    for (const [at, [desiredState, state]] of states.entries()) {
      const status = { state, container: { containerId: `aa${at}` } }
      const slot = { serviceId: 's1', serviceName: 'db', slot: 1, nodeId: 'w1' }
      tx.create(
        'task',
        make(v1.Task, { ...slot, id: `t${at}`, createdOrder: at, desiredState, status }),
      )
    }
  })
  const reached = async (name: string): Promise<unknown> => {
    const { status, json } = await api.ask('GET', `/containers/${name}/top`)
    return status === 200 ? String(json).split('/')[2] : status
  }
  return { api, reached }
}

t.test('a slot refers to its running task', async t => {
  const { reached } = await withSlot(t, [
    [SHUTDOWN, FAILED],
    [RUNNING, RUNNING],
    [READY, READY],
  ])
  t.equal(await reached('db.1'), 'aa1')
  t.equal(await reached('db.2'), 404)
  t.equal(await reached('s.1'), 404, "a prefix of the service's ID")
  t.equal(await reached('db'), 404, '`docker inspect db` must still find the service')
})

t.test('without a running task, the one that ran last', async t => {
  const { reached } = await withSlot(t, [
    [SHUTDOWN, FAILED],
    [SHUTDOWN, FAILED],
    [READY, READY],
  ])
  t.equal(await reached('db.1'), 'aa1')
})

t.test('a standalone container takes precedence', async t => {
  const { api, reached } = await withSlot(t, [[RUNNING, RUNNING]])
  t.equal((await api.ask('POST', '/containers/create?name=db.1', BODY)).status, 201)
  t.equal(await reached('db.1'), ID)
})

t.test('an unmanaged container takes precedence', async t => {
  const { reached } = await withSlot(t, [[RUNNING, RUNNING]], (line, body) =>
    line === 'GET /containers/db.1/json' ? { json: { Id: 'bb' } } : top(line, body),
  )
  t.equal(await reached('db.1'), 'bb')
})

t.test('port-forward rejects an invalid port', async t => {
  const { api } = await withSlot(t, [[RUNNING, RUNNING]])
  const forward = (port: string) =>
    api.ask('POST', `/_skein/containers/db.1/port-forward?port=${port}`)
  for (const port of ['', '0', '65536', '80%26container=bb'])
    t.equal((await forward(port)).status, 400, port)
})

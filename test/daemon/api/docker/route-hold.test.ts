// Goal: proxies hold a container's requests from before it stops until it listens again.
// Method: stop and start a routed container through the Docker API, act as its agent, and read its
// ingress endpoint. The leader's loop runs in virtual time.
import t, { type Test } from 'tap'
import { endpointAt } from '../../../../manager/nodes/dispatcher/network-table.ts'
import { make } from '../../../../proto/codec.ts'
import { EndpointState, TaskState, v1 } from '../../../../proto/index.ts'
import { World } from '../../../manager/world.ts'
import { BODY, ID, image, rig } from './engines.ts'

const {
  ENDPOINT_READY: READY,
  ENDPOINT_STARTING: STARTING,
  ENDPOINT_UNREPLACED: HELD,
} = EndpointState

const statusOf = (state: string, pid: number, ports: number[]) =>
  make(v1.TaskStatus, {
    state: TaskState.RUNNING,
    container: { containerId: ID, state, pid, listeners: { ports } },
  })

async function routedContainer(t: Test, state: string, engineStatus: number) {
  const seenByEngine: unknown[] = []
  const api = await rig(t, {
    m1: () => undefined,
    w1: line => {
      if (!line.startsWith('POST')) return image(line)
      seenByEngine.push(endpoint())
      return { status: engineStatus }
    },
  })
  const endpoint = (ingress = true): unknown => {
    const network = make(v1.Network, { spec: { ingress } })
    const row = api.store.view(tx => endpointAt(tx, network, '10.0.0.2', tx.list('task')))
    return [row?.entry.state, row?.entry.weight]
  }
  await api.ask('POST', '/containers/create?name=box', BODY)
  await api.store.update(tx => {
    for (const task of tx.list('task'))
      tx.update('task', { ...task, routePorts: [80], status: statusOf(state, 1, [80]) })
  })
  return { ...api, endpoint, seenByEngine }
}

t.test('the hold begins before the engine acts, and ends if it fails', async t => {
  const cases = [
    ['stop', 'running', 204, [HELD, 1], [HELD, 1]],
    ['restart', 'running', 204, [HELD, 1], [HELD, 1]],
    ['stop', 'running', 500, [HELD, 1], [READY, 1]],
    ['start', 'running', 304, [READY, 1], [READY, 1]],
    ['start', 'exited', 204, [STARTING, 1], [STARTING, 1]],
    ['start', 'exited', 500, [STARTING, 1], [STARTING, 0]],
    ['stop', 'created', 304, [STARTING, 1], [STARTING, 1]],
  ] as const
  await Promise.all(
    cases.map(async ([action, state, status, during, after]) => {
      const { ask, endpoint, seenByEngine } = await routedContainer(t, state, status)
      const elsewhere = endpoint(false)
      await ask('POST', `/containers/box/${action}`)
      t.same([seenByEngine, endpoint()], [[during], after], `${action} ${state} ${status}`)
      t.same(endpoint(false), elsewhere, 'other networks are unaffected')
    }),
  )
})

t.test('the hold ends when a new process listens, or after 30 s', async t => {
  for (const [pid, port, isHeld] of [
    [1, 80, true],
    [2, 81, true],
    [2, 80, false],
  ] as const) {
    const w = new World()
    await w.start([])
    t.teardown(() => w.stop())
    const routeHold = { pid: 1, sinceMs: w.clock.now() }
    const task = make(v1.Task, {
      id: 't',
      containerWorkloadId: 'c',
      desiredState: TaskState.RUNNING,
      routePorts: [80],
      routeHold,
    })
    await w.store.update(tx => {
      tx.create('container', make(v1.StandaloneContainer, { id: 'c', taskId: 't' }))
      tx.create('task', { ...task, status: statusOf('exited', 0, [80]) })
    })
    await w.run(100)
    const status = statusOf('running', pid, [port])
    await w.store.update(tx => tx.update('task', { ...tx.resolve('task', 't'), status }))
    const hasHold = (): boolean => w.store.view(tx => Boolean(tx.get('task', 't')?.routeHold))
    await w.run(100)
    t.equal(hasHold(), isHeld)
    await w.run(30_000)
    t.notOk(hasHold())
  }
})

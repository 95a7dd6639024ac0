// Goal: a container that Compose recreates keeps its address, which never has two users.
// Method: sends Compose's requests to the Docker API. A fake agent and engine keep the containers.
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { Addresses } from '../../../../manager/allocator/addresses.ts'
import { allocateNetwork, unallocated } from '../../../../manager/allocator/networks.ts'
import { allocateTask } from '../../../../manager/allocator/tasks.ts'
import { endpointAt } from '../../../../manager/nodes/dispatcher/network-table.ts'
import { make } from '../../../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { dockerApi } from './fixture.ts'

const [OLD, NEW] = ['a1', 'b2'].map(digits => digits.repeat(32)) as [string, string]
const TEMPORARY = `${OLD.slice(0, 12)}_shop-web-1`
const FIRST = '172.40.0.1'
const REWIRE_MS = 50

/** Starts with the running container `shop-web-1`. */
async function project(t: Test, staticAddress?: string) {
  /** The address of each container in the engine, and the address with which each was started. */
  const [configured, started] = [new Map<string, string>(), new Map<string, string | undefined>()]
  const taskOf = (id: string): Task | undefined =>
    api.store.view(tx => tx.list('task').find(it => it.status?.container?.containerId === id))
  const report = (taskId: string, containerId: string, state: string): Promise<void> =>
    api.store.update(tx => {
      const status = { state: TaskState.RUNNING, container: { containerId, state } }
      const task = { ...tx.resolve('task', taskId), status: make(v1.TaskStatus, status) }
      tx.update('task', { ...task, nodeId: 'm1' })
    })
  const engines: EngineCalls = {
    async call(_nodeId, { method, path }) {
      const [, id = '', action] = /containers\/(\w+)(?:\/(\w+))?/.exec(path) ?? []
      if (action === 'start') started.set(id, configured.get(id))
      if (action === 'start' || action === 'stop')
        await report(taskOf(id)?.id ?? '', id, action === 'start' ? 'running' : 'exited')
      const Networks = { back: { IPAMConfig: { IPv4Address: configured.get(id) } } }
      const json = JSON.stringify({ Id: id || 'sha256:1', NetworkSettings: { Networks } })
      const [status, text] = method === 'GET' ? [200, json] : [204, '']
      return { status, headers: {}, output: Readable.from([Buffer.from(text)]) }
    },
  }
  const api = await dockerApi(t, { engines, addresses: (): Addresses => addresses })
  const addresses = new Addresses(api.store)
  addresses.start()
  t.teardown(() => addresses.stop())

  const unusedIds = [OLD, NEW]
  async function create(taskId: string): Promise<void> {
    await addresses.exclusive(held => api.store.update(tx => allocateTask(tx, held, taskId, 0)))
    await report(taskId, unusedIds.shift() ?? '', 'created')
  }
  api.store.watch(({ changes }) => {
    for (const change of changes) {
      if (change.kind !== 'task' || !change.after) continue
      const { id, status, networks } = change.after
      const containerId = status?.container?.containerId ?? ''
      const configure = (): unknown => configured.set(containerId, networks[0]?.address ?? '')
      if (!change.before) void create(id)
      else if (configured.has(containerId)) setTimeout(configure, REWIRE_MS)
      else configure()
    }
  })

  const succeed = async (method: string, url: string, body?: unknown): Promise<void> => {
    const { status, text } = await api.ask(method, url, body)
    if (status >= 400) throw new Error(text)
  }
  const add = (name: string, service = 'web', address?: string): Promise<void> =>
    succeed('POST', `/containers/create?name=${name}`, {
      Image: 'web:1',
      Labels: { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': service },
      HostConfig: { NetworkMode: 'back' },
      NetworkingConfig: { EndpointsConfig: { back: { IPAMConfig: { IPv4Address: address } } } },
    })
  /** Returns the ID of the container to which the nodes send an address's traffic. */
  const receiver = (address: string): string | undefined =>
    api.store.view(tx => {
      const holders = tx.list('task').filter(it => it.networks[0]?.address === address)
      const row = endpointAt(tx, tx.resolve('network', 'back'), address, holders)
      return tx.get('task', row?.entry.taskId ?? '')?.status?.container?.containerId
    })
  async function finishRecreate(): Promise<void> {
    await succeed('POST', `/containers/${OLD}/stop`)
    await succeed('DELETE', `/containers/${OLD}`)
    await succeed('POST', `/containers/${NEW}/rename?name=shop-web-1`)
    await succeed('POST', `/containers/${NEW}/start`)
  }

  const spec = make(v1.NetworkSpec, {
    annotations: { name: 'back' },
    driver: 'overlay',
    attachable: true,
    ipam: [{ subnet: '172.40.0.0/24', gateway: '172.40.0.200' }],
  })
  await api.store.update(tx => {
    tx.create('network', make(v1.Network, { id: 'back-id', spec }))
    for (const id of unallocated(tx)) allocateNetwork(tx, id)
  })
  await add('shop-web-1', 'web', staticAddress)
  await succeed('POST', `/containers/${OLD}/start`)
  return { ...api, add, succeed, finishRecreate, receiver, started, configured }
}

t.test('the new container gets the address, and its traffic once the old one is gone', async t => {
  for (const fixed of [undefined, '172.40.0.77']) {
    const { add, finishRecreate, receiver, started } = await project(t, fixed)
    const address = fixed ?? FIRST
    await add(TEMPORARY, 'web', fixed)
    t.equal(receiver(address), OLD)
    await finishRecreate()
    t.strictSame([...started.values()], [address, address])
    t.equal(receiver(address), NEW)
  }
})

t.test('a new container that starts while the old one exists gets another address', async t => {
  for (const isStopped of [false, true]) {
    const { add, succeed, receiver, started } = await project(t)
    await add(TEMPORARY)
    if (isStopped) await succeed('POST', `/containers/${OLD}/stop`)
    await succeed('POST', `/containers/${NEW}/start`)
    t.strictSame([...started.values()], [FIRST, '172.40.0.2'])
    t.strictSame([receiver(FIRST), receiver('172.40.0.2')], [OLD, NEW])
  }
})

t.test('a new container with the same static address cannot start beside the old one', async t => {
  const { add, succeed, started } = await project(t, FIRST)
  await add(TEMPORARY, 'web', FIRST)
  await t.rejects(succeed('POST', `/containers/${NEW}/start`), /172.40.0.1 is already in use/)
  t.notOk(started.has(NEW))
})

t.test('a removed container keeps its address while it may be running', async t => {
  const { add, succeed, started, store, clock } = await project(t)
  await add(TEMPORARY)
  await store.update(tx => {
    const { id, taskId } = tx.resolve('container', 'shop-web-1')
    tx.update('task', { ...tx.resolve('task', taskId), desiredState: TaskState.REMOVE })
    tx.delete('container', id)
  })
  const ticks = setInterval(() => clock.advance(1_000), 10)
  await succeed('POST', `/containers/${NEW}/start`).finally(() => clearInterval(ticks))
  t.equal(started.get(NEW), '172.40.0.2')
})

t.test('other containers get addresses of their own', async t => {
  for (const [name, service, fixed] of [
    ['shop-web-2', 'web', undefined],
    [TEMPORARY, 'worker', undefined],
    [TEMPORARY, 'web', FIRST],
  ] as const) {
    const { add, configured } = await project(t, fixed)
    await add(name, service)
    t.equal(configured.get(NEW), '172.40.0.2', `${name} of ${service}`)
  }
})

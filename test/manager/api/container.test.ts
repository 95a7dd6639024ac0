// Goal: standalone containers can be looked up by name or ID, have unique names, and are removed
// together with their tasks.
// Method: call the Control API on an in-memory store and set task states directly.
import t from 'tap'
import { Addresses } from '../../../manager/allocator/addresses.ts'
import { allocateNetwork, unallocated } from '../../../manager/allocator/networks.ts'
import { taskOf } from '../../../manager/workloads/containers/reconcile.ts'
import { make } from '../../../proto/codec.ts'
import {
  PublishMode,
  type StandaloneContainerSpec,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { aSpec, aTask, bench, type Bench, caller } from './fixture.ts'

const ID = 'ab12'.repeat(16)

function spec(name: string, init: object = {}): StandaloneContainerSpec {
  return make(v1.StandaloneContainerSpec, {
    annotations: { name },
    task: { container: { image: 'redis:5' } },
    engineConfig: Buffer.from('{"Image":"redis:5","HostConfig":{"AutoRemove":false}}'),
    ...init,
  })
}

async function made(b: Bench, name: string, containerId: string): Promise<Task> {
  const { container } = await b.control.createContainer(
    { spec: spec(name), portRanges: [] },
    caller,
  )
  const task = b.store.view(tx => tx.get('task', container?.taskId ?? ''))
  if (!task?.status) throw new Error('no task')
  const status = {
    ...task.status,
    state: TaskState.RUNNING,
    container: make(v1.ContainerStatus, { containerId, state: 'running' }),
  }
  await b.store.update(tx => tx.update('task', { ...task, nodeId: 'm1', status }))
  return task
}

t.test(
  'finds a container by name, ID or prefix, and rejects an ambiguous prefix or an empty name',
  async t => {
    const b = await bench()
    const task = await made(b, 'redis-1', ID)
    await made(b, 'redis-2', `ab13${ID.slice(4)}`)
    const web = aTask('tweb', { serviceId: 's', serviceName: 'web', slot: 1, nodeId: 'm1' })
    await b.store.update(tx => tx.create('task', web))
    for (const id of ['redis-1', '/redis-1', 'host-m1/redis-1', ID, 'ab12', ID.slice(0, 12)]) {
      const found = await b.control.getContainer({ id }, caller)
      t.equal(found.task?.id, task.id, id)
      t.equal(found.container?.spec?.annotations?.name, 'redis-1')
      t.equal(found.task?.engine, null, 'the engine request is not exposed')
    }
    const service = await b.control.getContainer({ id: 'web.1.tweb' }, caller)
    t.same([service.task?.id, service.container], ['tweb', null])
    await t.rejects(b.control.getContainer({ id: 'ab1' }, caller), {
      code: 'InvalidArgument',
      message: 'multiple IDs found with provided prefix: ab1',
    })
    for (const id of ['nope', '', '/', 'zz', 'bitnami/redis-1'])
      await t.rejects(b.control.getContainer({ id }, caller), { code: 'NotFound' }, id)
  },
)

t.test('a name is unique, and is freed by removal and by renaming', async t => {
  const b = await bench()
  await made(b, 'box', ID)
  await t.rejects(b.control.createContainer({ spec: spec('box'), portRanges: [] }, caller), {
    code: 'AlreadyExists',
    message: `Conflict. The container name "/box" is already in use by container "${ID}". You have to remove (or rename) that container to be able to reuse that name.`,
  })
  await b.control.updateContainer(
    { id: 'box', name: 'crate', restartPolicy: '', pinToNode: false },
    caller,
  )
  const crate = await b.control.getContainer({ id: 'crate' }, caller)
  t.equal(crate.task?.serviceName, 'crate', "the container's network name is updated too")
  await made(b, 'box', `cd${ID.slice(2)}`)
  await t.rejects(
    b.control.updateContainer(
      { id: 'box', name: 'crate', restartPolicy: '', pinToNode: false },
      caller,
    ),
    { code: 'AlreadyExists' },
  )
  await b.control.removeContainer({ id: 'box', force: true }, caller)
  await t.rejects(b.control.getContainer({ id: 'box' }, caller), { code: 'NotFound' })
  const tasks = b.store.view(tx => tx.list('task'))
  t.equal(tasks.filter(each => each.desiredState === TaskState.REMOVE).length, 1)
})

t.test('stores a new restart policy so that it also applies on another engine', async t => {
  const b = await bench()
  await made(b, 'box', ID)
  await b.control.updateContainer(
    { id: 'box', name: '', restartPolicy: 'on-failure:2', pinToNode: false },
    caller,
  )
  const kept = b.store.view(tx => tx.resolve('container', 'box'))
  t.equal(kept.spec?.restartPolicy, 'on-failure:2')
  t.equal(taskOf(kept, 'next', 1).engine?.restartPolicy, 'on-failure:2')
  await t.rejects(
    b.control.updateContainer(
      { id: 'box', name: '', restartPolicy: 'often', pinToNode: false },
      caller,
    ),
    { code: 'InvalidArgument' },
  )
})

t.test("a long poll for a container's state returns after the next change", async t => {
  const served = { now: false, tell: () => undefined as void }
  const b = await bench({
    isServed: () => served.now,
    onServed(listener) {
      served.tell = listener
      return () => undefined
    },
  })
  const task = await made(b, 'box', ID)
  const first = await b.control.getContainer({ id: 'box' }, caller)
  t.not(first.mark, '')
  const ask = (seen: string) => {
    const asked = { answer: undefined as string | undefined }
    const answered = b.control
      .getContainer({ id: 'box', seen, waitMs: 1_000 }, caller)
      .then(found => (asked.answer = found.mark ?? ''))
    return { asked, answered }
  }
  const second = ask(first.mark ?? '')
  await b.store.update(tx => tx.create('task', aTask('other')))
  t.equal(second.asked.answer, undefined, 'an unrelated task does not end the poll')
  await b.store.update(tx => tx.update('task', { ...tx.resolve('task', task.id), nodeId: 'm2' }))
  await second.answered
  t.not(second.asked.answer, first.mark)

  const third = ask(second.asked.answer ?? '')
  served.now = true
  served.tell()
  await third.answered
  t.match(third.asked.answer, /true/, 'the change has reached the nodes')

  const last = ask(third.asked.answer ?? '')
  await new Promise(setImmediate)
  b.clock.advance(1_000)
  await last.answered
  t.equal(last.asked.answer, third.asked.answer, 'returns the same state after the timeout')

  const lost = ask(third.asked.answer ?? '')
  await b.control.removeContainer({ id: 'box', force: true }, caller)
  await b.store.update(tx => tx.delete('task', task.id))
  await t.rejects(lost.answered, { code: 'NotFound' })
})

t.test("validates a container's networks at creation", async t => {
  const b = await bench()
  const network = { annotations: { name: 'redis' }, driver: 'overlay' }
  const ipam = [{ subnet: '172.38.0.0/16', gateway: '', range: '', reserved: {} }]
  const net = make(v1.NetworkSpec, { ...network, ipam })
  const { network: kept } = await b.control.createNetwork({ spec: net }, caller)
  const on = (target: string) => ({
    task: { container: { image: 'redis:5' }, networks: [{ target }] },
  })
  const { container } = await b.control.createContainer(
    { spec: spec('box-a', on('redis')), portRanges: [] },
    caller,
  )
  t.equal(container?.spec?.task?.networks?.[0]?.target, kept?.id)
  await t.rejects(
    b.control.createContainer({ spec: spec('box-b', on('nope')), portRanges: [] }, caller),
    {
      code: 'NotFound',
      message: /network nope not found/,
    },
  )
  await t.rejects(b.control.removeNetwork({ id: 'redis' }, caller), /is in use by task box-a/)
})

t.test('a network can be removed while its containers are stopped', async t => {
  const b = await bench()
  const network = make(v1.NetworkSpec, { annotations: { name: 'blue' }, driver: 'overlay' })
  const { network: blue } = await b.control.createNetwork({ spec: network }, caller)
  const task = { container: { image: 'redis:5' }, networks: [{ target: 'blue' }] }
  await b.control.createContainer({ spec: spec('box', { task }), portRanges: [] }, caller)
  await says(b, 'box', 'running')
  await b.store.update(tx => {
    const [first] = tx.list('task')
    const networks = [make(v1.NetworkAttachment, { networkId: blue?.id, address: '10.0.0.2' })]
    if (first) tx.update('task', { ...first, networks })
  })
  await t.rejects(b.control.removeNetwork({ id: 'blue' }, caller), /is in use by task box/)
  await says(b, 'box', 'exited')
  await b.control.removeNetwork({ id: 'blue' }, caller)
  t.same(
    b.store.view(tx => tx.list('task').map(({ networks }) => networks)),
    [[]],
    'the node must disconnect the container',
  )
})

const port = (published: number) =>
  make(v1.Port, { target: 80, published, mode: PublishMode.INGRESS })

/** Stores a container status as if the node's agent had reported it. */
async function says(b: Bench, name: string, state: string): Promise<void> {
  await b.store.update(tx => {
    const task = tx.list('task').find(({ serviceName }) => serviceName === name)
    if (!task?.status) throw new Error('no task')
    const container = make(v1.ContainerStatus, { containerId: ID, state })
    const status = { ...task.status, state: TaskState.RUNNING, container }
    tx.update('task', { ...task, nodeId: 'm1', status })
  })
}

t.test('a running container holds its ports, a stopped one does not', async t => {
  const b = await bench()
  const create = (name: string, published: number) =>
    b.control.createContainer(
      { spec: spec(name, { ports: [port(published)] }), portRanges: [] },
      caller,
    )
  const take = (id: string, release = false) => b.control.takePorts({ id, release }, caller)
  const refused = {
    code: 'AlreadyExists',
    message: 'Bind for 0.0.0.0:8200 failed: port is already allocated',
  }
  for (const name of ['old', 'new']) {
    await create(name, 8_200)
    await says(b, name, 'created')
  }
  await take('old')
  await t.rejects(
    take('new'),
    refused,
    'the port is also reserved while the engine is starting the container',
  )
  await take('old', true)
  await take('new')
  await take('new', true)
  await says(b, 'old', 'running')
  await take('old')
  await take('old', true)
  await t.rejects(take('new'), refused)
  const web = aSpec('web', { endpoint: { ports: [port(8_200)] } })
  await t.rejects(b.control.createService({ spec: web }, caller), /in use by container 'old'/)
  await says(b, 'old', 'exited')
  await b.control.createService({ spec: web }, caller)
  await t.rejects(
    take('new'),
    refused,
    'a service reserves the port for as long as the service exists',
  )
})

t.test('an automatically assigned port is reassigned when it is already in use', async t => {
  const b = await bench()
  const open = make(v1.Port, { target: 80, mode: PublishMode.INGRESS })
  const published = (id: string) =>
    b.store.view(tx => {
      const container = tx.resolve('container', id)
      const { endpoint } = tx.get('task', container.taskId) ?? {}
      return [container.spec?.ports[0]?.published, endpoint?.ports[0]?.published]
    })
  const ranges = [{ place: 0, first: 8_000, last: 8_001 }]
  for (const name of ['one', 'two', 'three', 'four']) {
    const portRanges = name === 'four' ? [] : ranges
    await b.control.createContainer({ spec: spec(name, { ports: [open] }), portRanges }, caller)
  }
  t.same(['one', 'two', 'three', 'four'].map(published), [
    [8_000, 8_000],
    [8_001, 8_001],
    [8_000, 8_000],
    [30_000, 30_000],
  ])
  await b.control.takePorts({ id: 'one', release: false }, caller)
  await b.control.takePorts({ id: 'three', release: false }, caller)
  t.same(published('three'), [8_001, 8_001])
  await t.rejects(b.control.takePorts({ id: 'two', release: false }, caller), {
    message: /port is already allocated/,
  })
  await b.control.createContainer(
    { spec: spec('five', { ports: [port(30_000)] }), portRanges: [] },
    caller,
  )
  await b.control.takePorts({ id: 'five', release: false }, caller)
  await b.control.takePorts({ id: 'four', release: false }, caller)
  t.same(published('four'), [30_001, 30_001])
})

t.test(
  'a container holds an address from connecting to a network until it disconnects',
  async t => {
    let addresses: Addresses | undefined
    const b = await bench({ addresses: () => addresses as Addresses })
    addresses = new Addresses(b.store)
    addresses.start()
    t.teardown(() => addresses?.stop())
    for (const [name, subnet] of [
      ['blue', '172.40.0.0/24'],
      ['red', '172.41.0.0/24'],
    ]) {
      const ipam = [{ subnet, gateway: '', range: '', reserved: {} }]
      const asked = make(v1.NetworkSpec, { annotations: { name }, driver: 'overlay', ipam })
      await b.control.createNetwork({ spec: asked }, caller)
    }
    await b.store.update(tx => {
      for (const id of unallocated(tx)) allocateNetwork(tx, id)
    })
    const task = await made(b, 'box', ID)
    await made(b, 'other', `cd${ID.slice(2)}`)
    const on = (target: string, address = '') =>
      make(v1.NetworkAttachmentSpec, { target, addresses: address === '' ? [] : [address] })
    const connect = (id: string, network: ReturnType<typeof on>) =>
      b.control.connectContainer({ id, network }, caller)
    const addressesOf = (): readonly string[] =>
      b.store.view(tx => tx.get('task', task.id))?.networks.map(({ address }) => address) ?? []

    await connect('box', on('blue', '172.40.0.9'))
    await connect('box', on('red'))
    t.same(addressesOf(), ['172.40.0.9', '172.41.0.1'])
    const blue = b.store.view(tx => tx.resolve('network', 'blue'))
    t.same(
      blue.gateways.map(({ nodeId }) => nodeId),
      ['m1'],
      "the container's node is attached to the network",
    )
    await t.rejects(connect('box', on('blue')), { code: 'AlreadyExists' })
    await t.rejects(connect('other', on('blue', '172.40.0.9')), /is already in use by task/)
    await t.rejects(connect('other', on('nope')), { code: 'NotFound' })

    await b.control.disconnectContainer({ id: 'box', network: 'blue' }, caller)
    t.same(addressesOf(), ['172.41.0.1'])
    const kept = b.store.view(tx => tx.resolve('container', 'box')).spec?.task?.networks
    t.equal(
      kept?.length,
      1,
      'the attachment also applies if the container is recreated on another node',
    )
    await connect('other', on('blue', '172.40.0.9'))
    await t.rejects(b.control.disconnectContainer({ id: 'box', network: 'blue' }, caller), {
      code: 'FailedPrecondition',
      message: /is not connected to network blue/,
    })
  },
)

t.test("a container's remote volume is in use", async t => {
  const { control } = await bench()
  const options = { type: 'nfs', o: 'addr=nas', device: ':/share' }
  const volume = make(v1.VolumeSpec, { annotations: { name: 'share' }, options })
  await control.createVolume(make(v1.CreateVolumeRequest, { spec: volume }), caller)
  const VolumeOptions = { DriverConfig: { Name: 'local', Options: options } }
  const Mounts = [{ Type: 'volume', Source: 'share', Target: '/share', VolumeOptions }]
  const engineConfig = Buffer.from(JSON.stringify({ Image: 'redis:5', HostConfig: { Mounts } }))
  await control.createContainer({ spec: spec('box', { engineConfig }), portRanges: [] }, caller)
  const { users } = await control.listVolumes(make(v1.ListVolumesRequest, {}), caller)
  t.match(users, { length: 1, 0: { containers: ['box'] } })
  await t.rejects(control.removeVolume({ id: 'share', force: false, nodeId: '' }, caller), {
    message: 'volume share is in use by task box',
  })
})

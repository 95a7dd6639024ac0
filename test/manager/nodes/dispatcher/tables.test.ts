// Goal: after many restarts, every node's endpoint tables contain exactly the running tasks, no
// address has leaked, and no node sends traffic to a stopping task.
// Method: run the leader's loops on an in-memory store. Each node applies its messages as an agent
// does, and some acknowledge late. The tables are checked whenever a task stops and at the end.
import t from 'tap'
import {
  applyNetworks,
  NO_TABLES,
  type AgentEndpointTables,
} from '../../../../agent/tables/tables.ts'
import { EndpointState, TaskState } from '../../../../proto/index.ts'
import { networkUses } from '../../../../services/net/usage.ts'
import type { FakeAgent } from '../../fake-agent.ts'
import { aNetwork, aService, aTaskSpec, SECOND, StallingClock, World } from '../../world.ts'

const NODES = ['n1', 'n2', 'n3']
const RESTARTS = 17
const REPLICAS = 3
/** How long the last node's kernel takes to apply its tables. */
const LAG_MS = 400

/** A node's kernel, which applies received tables after a delay and then acknowledges them. */
class Kernel {
  readonly #agent: FakeAgent
  #told: AgentEndpointTables = NO_TABLES
  #read = 0
  has: AgentEndpointTables = NO_TABLES

  constructor(w: World, agent: FakeAgent, lagMs: number) {
    this.#agent = agent
    agent.acknowledge = () => {
      const revision = this.#listen()
      const tables = this.#told
      w.clock.after(lagMs, () => {
        this.has = tables
        agent.send({ applied: { revision } })
      })
    }
  }

  /** @returns the revision of the last received tables */
  #listen(): number {
    let revision = 0
    const { messages } = this.#agent
    for (; this.#read < messages.length; this.#read++) {
      const message = messages[this.#read]
      if (message?.message !== 'assignments') continue
      this.#told = applyNetworks(this.#told, message.assignments)
      ;({ revision } = message.assignments)
    }
    return revision
  }

  sendsTo(taskId: string): boolean {
    return [...this.has.networks.values()].some(({ endpoints }) =>
      endpoints.some(
        entry => entry.taskId === taskId && entry.state === EndpointState.ENDPOINT_READY,
      ),
    )
  }
}

t.test(`${RESTARTS * REPLICAS} restarts leave the tables equal to the running tasks`, async t => {
  const w = new World()
  await w.start(NODES)
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('blue')))
  const kernels = new Map(
    NODES.map((id, at) => [id, new Kernel(w, w.agent(id), (at * LAG_MS) / (NODES.length - 1))]),
  )
  const sentTo: string[] = []
  w.store.watch(({ changes }) => {
    for (const change of changes) {
      if (change.kind !== 'task' || change.after?.status?.state !== TaskState.SHUTDOWN) continue
      for (const [id, kernel] of kernels)
        if (kernel.sendsTo(change.after.id)) sentTo.push(`${id} sends to ${change.after.id}`)
    }
  })
  const service = await w.create(
    aService('web', {
      replicated: { replicas: REPLICAS },
      update: { parallelism: REPLICAS, monitorMs: 1 },
      task: aTaskSpec({ networks: [{ target: 'network-blue' }] }),
    }),
  )
  const isWhole = (): boolean => w.running(service.id).length === REPLICAS
  await w.until(isWhole, 5 * SECOND)
  const seen = new Set(w.running(service.id).map(({ id }) => id))
  for (let round = 1; round <= RESTARTS; round++) {
    // Wait until every node's kernel has entries for the tasks that are about to be replaced.
    await w.run(2 * LAG_MS)
    await w.update(service.id, spec => ({ task: { ...spec.task, forceUpdate: round } }))
    await w.until(
      () => isWhole() && w.running(service.id).every(({ id }) => !seen.has(id)),
      60 * SECOND,
    )
    for (const { id } of w.running(service.id)) seen.add(id)
  }
  await w.run(5 * SECOND)
  t.equal(seen.size, (RESTARTS + 1) * REPLICAS)
  t.strictSame(sentTo, [])
  const running = w.running(service.id)
  const addresses = running.map(({ networks }) => networks[0]?.address ?? '').toSorted()
  for (const id of new Set(running.map(({ nodeId }) => nodeId))) {
    const table = kernels.get(id)?.has.networks.get('network-blue')
    t.strictSame(table?.endpoints.map(({ address }) => address).toSorted(), addresses, id)
    t.ok(table?.endpoints.every(({ state }) => state === EndpointState.ENDPOINT_READY))
  }
  const uses = w.store.view(tx =>
    networkUses(tx.list('network'), tx.list('task'), tx.list('service')),
  )
  // One address per task, one gateway per node, and the service's virtual IP.
  t.equal(uses.get('network-blue')?.used, REPLICAS + NODES.length + 1)
})

t.test('a task that changes while a pass over the tables pauses reaches its node', async t => {
  const w = new World()
  await w.start(['n1', 'n2'])
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('blue')))
  const service = await w.create(
    aService('web', {
      replicated: { replicas: 2 },
      task: aTaskSpec({ networks: [{ target: 'network-blue' }] }),
    }),
  )
  await w.until(() => w.running(service.id).length === 2, 5 * SECOND)
  await w.run(SECOND)
  const last = w.running(service.id).find(({ nodeId }) => nodeId === 'n2')
  // Simulate a slow leader that pauses after processing each node.
  let [isSlow, spentMs] = [true, 0]
  const { clock } = w
  clock.monotonic = () =>
    StallingClock.prototype.monotonic.call(clock) + (isSlow ? (spentMs += 10) : spentMs)
  w.agent('n1').acknowledge = () => {
    if (!isSlow) return
    isSlow = false
    void w.store.update(tx => {
      const task = tx.get('task', last?.id ?? '')
      if (task) tx.update('task', { ...task, startAfterMs: 7 })
    })
  }
  await w.store.update(tx => {
    const { spec, ...known } = tx.get('service', service.id) ?? service
    const labels = { 'com.docker.stack.namespace': 'shop' }
    tx.update('service', {
      ...known,
      spec: spec && { ...spec, annotations: { name: 'web', labels } },
    })
  })
  await w.run(200)
  t.notOk(isSlow, 'the table was sent')
  t.equal(w.agent('n2').tasks.get(last?.id ?? '')?.startAfterMs, 7)
})

t.test('changes share a message while an agent does not read', async t => {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const service = await w.create(aService('web', { replicated: { replicas: 1 } }))
  await w.until(() => w.running(service.id).length === 1, 5 * SECOND)
  const id = w.running(service.id)[0]?.id ?? ''
  const agent = w.agent('n1')
  await w.run(SECOND)
  const known = agent.messages.length
  agent.pause()
  const last = 20
  for (let startAfterMs = 1; startAfterMs <= last; startAfterMs++) {
    await w.store.update(tx => {
      const task = tx.get('task', id)
      if (task) tx.update('task', { ...task, startAfterMs })
    })
    await w.run(50)
  }
  agent.resume()
  await w.run(SECOND)
  const received = agent.messages.slice(known).filter(({ message }) => message === 'assignments')
  t.ok(received.length < last / 2, `${received.length} messages`)
  t.equal(agent.tasks.get(id)?.startAfterMs, last)
})

// Goal: gauges show the current state of the store, and control loops count their work.
// Method: collect the metrics of a small cluster before and after a change, and check the text that
// a scraper would read.
import t from 'tap'
import { clusterMetricsText } from '../../daemon/api/monitoring/cluster-gauges.ts'
import { knownProblems } from '../../manager/api/cluster/problems.ts'
import type { Store } from '../../manager/state/store/types.ts'
import { NodeState, type Service, TaskState } from '../../proto/index.ts'
import { type Clock, SimClock, systemClock } from '../../runtime/clock.ts'
import { frozen } from '../services/status/support.ts'
import { aNetwork, aNode, aService, aTask, aTaskSpec, SECOND, World } from './world.ts'

const textOf = async (store: Store, clock: Clock = new SimClock()): Promise<string> =>
  Buffer.concat(await clusterMetricsText(store, clock)).toString()

t.test('exports metrics for services, nodes and networks', async t => {
  const w = new World()
  await w.start(['n1', 'n2', 'n3'])
  t.teardown(() => w.stop())
  await w.store.update(tx => tx.create('network', aNetwork('back')))
  const service = await w.create(
    aService('web', {
      replicated: { replicas: 3 },
      task: aTaskSpec({ networks: [{ target: 'network-back' }] }),
    }),
  )
  await w.until(() => w.running(service.id).length === 3, 2 * SECOND)
  const scrape = (): Promise<string> => textOf(w.store)
  const before = await scrape()
  for (const line of [
    'skein_service_replicas_desired{service="web"} 3',
    'skein_service_replicas_running{service="web"} 3',
    'skein_service_tasks_running{service="web"} 3',
    'skein_service_tasks{service="web",state="running"} 3',
    'skein_service_tasks{service="web",state="failed"} 0',
    'skein_node_status{node="n1",status="ready"} 1',
    'skein_node_status{node="n1",status="down"} 0',
    'skein_network_addresses_capacity{network="back"} 254',
    // The seven addresses belong to three tasks, three gateways and the service's virtual IP.
    'skein_network_addresses_used{network="back"} 7',
    'skein_service_update_state{service="web",state="none"} 1',
  ])
    t.ok(before.includes(`\n${line}\n`), line)
  t.match(
    before,
    /skein_service_info\{service="web",service_id="\w{25}",stack="",mode="replicated",image="web:1"\} 1/,
  )
  w.agent('n1').cut()
  await w.run(100)
  t.match(
    await scrape(),
    'skein_service_replicas_running{service="web"} 3',
    'a task keeps running while its daemon restarts',
  )
  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    tx.update('node', { ...node, status: node.status && { ...node.status, unattended: false } })
  })
  t.match(
    await scrape(),
    'skein_service_replicas_running{service="web"} 2',
    'a task on an unresponsive host is not counted',
  )
  await w.store.update(tx => tx.delete('service', service.id))
  await w.run(100)
  t.notOk((await scrape()).includes('service="web",service_id'), 'a removed service has no series')
  const own = await w.registry.metrics()
  t.match(own, /skein_scheduler_attempts_total\{result="placed"\} 3/)
  t.match(own, /skein_dispatcher_assignments_total\{type="complete"\} 3/)
})

t.test('exports metrics for jobs, unscheduled tasks and devices', async t => {
  const w = new World()
  t.teardown(() => w.stop())
  const gpus = (names: string[]): object => ({ generic: [{ kind: 'gpu', names }] })
  await w.store.update(tx => {
    const description = { hostname: 'n1', resources: gpus(['a', 'b']) }
    tx.create('node', aNode('n1', { description }))
    const placement = { constraints: ['node.labels.disk==ssd'] }
    tx.create('service', aService('stuck', { task: aTaskSpec({ placement }) }))
    const mode = { replicated: undefined, replicatedJob: { maxConcurrent: 1, totalCompletions: 3 } }
    tx.create('service', aService('job', mode as object, { jobStatus: { iteration: 2 } }))
    const stuck = tx.get('service', 'service-stuck') as Service
    const waiting = { nodeId: '', status: { state: TaskState.PENDING } }
    tx.create('task', aTask(stuck, { ...waiting, explanation: { rootCause: 'constraints' } }))
    tx.create('task', aTask(stuck, { ...waiting, slot: 2 }))
    tx.create('task', aTask(stuck, { slot: 3, assignedGeneric: gpus(['b']) }))
    const job = tx.get('service', 'service-job') as Service
    const done = { status: { state: TaskState.COMPLETE }, desiredState: TaskState.COMPLETE }
    for (const [slot, jobIteration] of [
      [1, 1],
      [1, 2],
      [2, 2],
    ] as const)
      tx.create('task', aTask(job, { ...done, slot, jobIteration }))
  })
  const text = await textOf(w.store)
  for (const line of [
    'skein_node_generic_resources{node="n1",resource="gpu",kind="capacity"} 2',
    'skein_node_generic_resources{node="n1",resource="gpu",kind="reserved"} 1',
    'skein_service_pending_tasks{service="stuck",reason="constraints"} 1',
    'skein_service_pending_tasks{service="stuck",reason="new"} 1',
    'skein_service_job_completions{service="job"} 2',
    'skein_service_job_desired{service="job"} 3',
  ])
    t.ok(text.includes(`\n${line}\n`), line)
  t.notMatch(text, /job_desired\{service="stuck"/, 'job metrics exist only for jobs')
})

t.test(
  'metrics of three thousand services are written in many slices, each series once',
  async t => {
    const w = new World()
    const services = Array.from({ length: 3_000 }, (_, n) => aService(`s${n}`))
    await w.store.batch(services, (tx, service) => {
      tx.create('service', service)
      tx.create('task', aTask(service))
    })
    let [looks, pauses] = [0, 0]
    const text = await textOf(w.store, {
      ...systemClock,
      // Each clock read advances the time by a tenth of a millisecond.
      monotonic: () => (looks += 1) / 10,
      apart(act) {
        pauses += 1
        queueMicrotask(act)
      },
    })
    const lines = text.trimEnd().split('\n')
    t.equal(new Set(lines).size, lines.length)
    t.ok(lines.length > 90_000, `${lines.length} lines`)
    t.ok(pauses > lines.length / 60, `${pauses} pauses`)
  },
)

t.test(
  'exports the problems of skein status, and only the lack of a leader without one',
  async t => {
    const w = await frozen({ node: [aNode('h"1', { status: { state: NodeState.DOWN } })] })
    const exported = async (leader?: number): Promise<string[]> => {
      const raft = { status: () => ({ raftId: 1, leader }) } as never
      const problems = await knownProblems({ ...w.deps, nodeId: () => 'n1', raft })
      const text = Buffer.concat(await clusterMetricsText(w.store, w.clock, problems)).toString()
      return text.split('\n').filter(line => line.startsWith('skein_problem'))
    }
    t.strictSame(await exported(2), [
      'skein_problem{code="node-down",severity="critical",kind="node",name="h\\"1",stack=""} 1',
    ])
    t.strictSame(await exported(), [
      'skein_problem{code="no-leader",severity="critical",kind="cluster",name="The cluster",stack=""} 1',
    ])
  },
)

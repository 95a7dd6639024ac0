// Runs a worker with the real task managers, storage and reporter against a simulated engine, in
// virtual time.
import { Registry } from 'prom-client'
import { AgentMetrics } from '../../agent/metrics.ts'
import { ObjectStore } from '../../agent/objects.ts'
import { Reporter } from '../../agent/reporter.ts'
import { Storage } from '../../agent/storage.ts'
import { Worker } from '../../agent/worker.ts'
import { type AgentMessage, type Task, TaskState } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { MemoryLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { stateName } from '../../services/task/task.ts'
import { SimWatchdog } from '../sim/watchdog.ts'
import { FakeExecutor } from '../support/fake-executor.ts'
import { FakeNetworks, advance, anAssignment } from './builders.ts'

export interface Node {
  readonly clock: SimClock
  readonly fs: MemoryFs
  readonly engine: FakeExecutor
  readonly networks: FakeNetworks
  readonly log: MemoryLog
  readonly objects: ObjectStore
  readonly worker: Worker
  readonly watchdog: SimWatchdog
  readonly newer: string[]
  readonly sent: AgentMessage[]
  /** The volume lease IDs in each confirmation. */
  readonly confirmed: (readonly string[])[]
}

/**
 * Starts a worker. If `before` is given, the worker reuses that node's engine and disk, which
 * simulates an agent restart.
 */
export async function node(before?: Node): Promise<Node> {
  const clock = before?.clock ?? new SimClock(1_000_000)
  const fs = before?.fs ?? new MemoryFs()
  const engine = before?.engine ?? new FakeExecutor(clock)
  const networks = new FakeNetworks()
  const log = new MemoryLog()
  const objects = new ObjectStore('n1')
  const reporter = new Reporter(clock)
  const sent: AgentMessage[] = []
  const confirmed: (readonly string[])[] = []
  const newer: string[] = []
  const watchdog = before?.watchdog ?? new SimWatchdog(clock, engine)
  const worker = new Worker({
    watchdog,
    clock,
    random: seededRandom(1),
    log,
    metrics: new AgentMetrics(new Registry()),
    executor: engine,
    networks,
    storage: new Storage({ fs, log, dir: '/state' }),
    reporter,
    objects,
    nodeId: 'n1',
    describe: () => undefined,
    reportNewer: ({ newerContainers = '' }) => newer.push(newerContainers),
    confirmLeases: ids => confirmed.push(ids),
    address: () => '10.0.0.1',
  })
  await worker.start()
  reporter.attach(message => sent.push(message))
  worker.sessionOpened()
  await advance(clock, 50)
  return { clock, fs, engine, networks, log, objects, worker, watchdog, sent, confirmed, newer }
}

export const stateOf = (on: Node, id = 't1'): string =>
  stateName(on.worker.task(id)?.status?.state ?? TaskState.NEW).toUpperCase()
export const complete = (tasks: readonly Task[], revision = 1) =>
  anAssignment({ complete: true, revision, tasks })

/** Returns the states reported for a task, in order. */
export const reported = (on: Node, id = 't1'): string[] =>
  on.sent.flatMap(sent =>
    sent.message === 'report'
      ? sent.report.tasks
          .filter(({ taskId }) => taskId === id)
          .map(({ status }) => stateName(status?.state ?? TaskState.NEW).toUpperCase())
      : [],
  )

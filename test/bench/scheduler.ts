// `npm run bench -- scheduler` places 100,000 tasks on 10,000 nodes in this process, using the
// production scheduler code. It reports CPU time and counts instead of elapsed time, so that other
// load does not matter.
//
// The first round is not counted, because managers run for weeks and code that V8 has not compiled
// yet is not representative. For the same reason, one cluster view is always kept alive: V8
// discards a class's compiled code when its last instance is collected. The comparison system is
// swarmkit 2.1.1, measured once with the same input.
import { ClusterView } from '../../manager/scheduler/cluster-view.ts'
import type { SchedulerNodeInfo, TaskPlacement } from '../../manager/scheduler/node-info.ts'
import { PendingQueue } from '../../manager/scheduler/waiting.ts'
import type { StoreChange } from '../../manager/state/store/types.ts'
import { type Node, NodeState, type Task, TaskState } from '../../proto/index.ts'
import { referenceWork } from './references.ts'
import type { Benchmark, Row, Target } from './report.ts'
import {
  announce,
  cpuSeconds,
  heapBytes,
  placeAll,
  type Placing,
  written,
} from './scheduler/measure.ts'
import { judge } from './scheduler/quality.ts'
import { aCluster, aSpec, mixedSpecs, services, viewOf } from './scheduler/world.ts'
import { MARGIN, atMost, vsReference } from './targets.ts'

const NODES = 10_000
const MANY_NODES = 100_000
const FEW_NODES = 10
const SERVICES = 1_000
const TASKS = 100_000
const LOST_SHARE = 0.05
const FULL_SHARE = 0.9
const WAITING = 10_000
const WAITING_SHAPES = 100
const EVENTS = 1_000

/**
 * Results for swarmkit 2.1.1 on a two-core machine, in placements per CPU second and in CPU
 * seconds.
 */
const SWARMKIT = {
  thousand: 3_750,
  single: 102,
  mixed: 3_500,
  loss: 10.5,
  hundredThousandNodes: 25.3,
}

export const schedulerBenchmark: Benchmark = async ({ rounds, log }) => {
  log('peer: swarmkit 2.1.1 as measured once, not in this run')
  const seen = new Map<string, number[]>()
  const lasting = aCluster(FEW_NODES).view
  placeAll(lasting, services(FEW_NODES, 1))
  // Run the latency measurements last. They use a subclass of the scheduler's view, and V8
  // generates slower code for call sites that see two classes.
  for (const measures of [
    [kernels, thousandServices, singles, mixed, parked, manyNodes],
    [latency],
  ])
    for (let round = 0; round <= rounds; round++) {
      const note = (what: string, value: number): void => {
        if (round > 0) seen.set(what, [...(seen.get(what) ?? []), value])
      }
      for (const measure of measures) measure(note)
      const isLatency = measures.length === 1
      log(
        `${isLatency ? 'latencies, ' : ''}${round === 0 ? 'warmed up' : `round ${round} of ${rounds}`}`,
      )
    }
  if (lasting.nodes.size !== FEW_NODES) throw new Error('the lasting view has changed')
  const row = (
    what: string,
    unit: Row['unit'],
    key: string,
    target?: Target,
    peer?: number,
  ): Row => ({
    what,
    unit,
    skein: seen.get(key) ?? [],
    peer: peer === undefined ? [] : [peer],
    ...(target && { target }),
  })
  return [
    row('work that is the same everywhere, CPU', 's', 'kernel'),
    row(
      'A1 1,000 services of 100, a CPU second',
      '/s',
      'A1',
      vsReference(356_538, '/s'),
      SWARMKIT.thousand,
    ),
    row('A1 nodes looked at a placement', 'nodes', 'A1 looks', atMost(1.05)),
    row(
      'A2 100,000 services of one, a CPU second',
      '/s',
      'A2',
      vsReference(156_251, '/s'),
      SWARMKIT.single,
    ),
    row('A2 nodes looked at a placement', 'nodes', 'A2 looks', atMost(1.05)),
    row(
      'A3 mixed sizes, filled to 90 %, a CPU second',
      '/s',
      'A3',
      vsReference(330_000, '/s'),
      SWARMKIT.mixed,
    ),
    row('A3 nodes looked at a placement', 'nodes', 'A3 looks', atMost(20)),
    row('A4 a placement, p50', 'µs', 'A4 p50', vsReference(1.5, 'µs', MARGIN.peak)),
    row('A4 a placement, p99', 'µs', 'A4 p99', vsReference(15.5, 'µs')),
    row('A4 mixed sizes, p99', 'µs', 'A4 mixed p99', vsReference(23, 'µs')),
    row(
      'A5 5 % of the nodes lost, tasks placed anew, CPU',
      'ms',
      'A5',
      vsReference(45, 'ms'),
      SWARMKIT.loss * 1_000,
    ),
    row(
      'A6 an event that helps none of 10,000 who wait',
      'µs',
      'A6',
      vsReference(6, 'µs', MARGIN.peak),
    ),
    row('A7 most that branches or nodes differ by', 'tasks', 'A7', atMost(1)),
    row(
      'A8 100,000 nodes, 1,000 services of one, CPU',
      'ms',
      'A8',
      vsReference(193, 'ms'),
      SWARMKIT.hundredThousandNodes * 1_000,
    ),
    row('memory a placed task, scheduler', 'kB', 'memory', vsReference(0.52, 'kB')),
  ]
}

type Note = (what: string, value: number) => void

function kernels(note: Note): void {
  note('kernel', cpuSeconds(referenceWork))
}

/**
 * Measures benchmark cases A1, A5 and A7, as well as memory usage. The tasks that are lost in case
 * A5 are those placed in case A1.
 */
function thousandServices(note: Note): void {
  const { nodes, view } = aCluster(NODES)
  const groups = services(SERVICES, TASKS / SERVICES)
  const emptyBytes = heapBytes()
  announce(view, groups)
  const placing = timed(note, 'A1', view, groups)
  written(view, placing.placements)
  // Drop the placements before measuring memory, because a manager stores each task only once, in
  // its store.
  placing.placements = []
  note('memory', (heapBytes() - emptyBytes) / TASKS / 1_000)
  note('A7', judge(nodes, view))
  const lost = nodes.filter((_, n) => n % (1 / LOST_SHARE) === 0)
  const ids = new Set(lost.map(node => node.id))
  const gone = [...view.tasks()].filter(task => ids.has(task.nodeId))
  const anew = replacements(gone)
  announce(view, anew)
  const lossSeconds = cpuSeconds(() => {
    for (const before of lost) view.apply(changed(before, down(before)))
    for (const before of gone)
      view.apply({ kind: 'task', before, after: { ...before, desiredState: TaskState.SHUTDOWN } })
    const { unplaced } = placeAll(view, anew)
    if (unplaced > 0) throw new Error(`${unplaced} tasks of lost nodes found no place`)
  })
  note('A5', lossSeconds * 1_000)
}

function singles(note: Note): void {
  const { view } = aCluster(NODES)
  const groups = services(TASKS, 1)
  announce(view, groups)
  timed(note, 'A2', view, groups)
}

function mixed(note: Note): void {
  const { nodes, view } = aCluster(NODES, true)
  const groups = filling(nodes, view)
  announce(view, groups)
  timed(note, 'A3', view, groups)
  judge(nodes, view)
}

/** Measures the placements per CPU second and the number of nodes examined per placement. */
function timed(
  note: Note,
  key: string,
  view: ClusterView,
  groups: readonly (readonly Task[])[],
): { placements: readonly TaskPlacement[] } {
  let placing: Placing | undefined
  const seconds = cpuSeconds(() => {
    placing = placeAll(view, groups)
  })
  const { placements = [], unplaced = 0, looks = 0 } = placing ?? {}
  if (unplaced > 0) throw new Error(`${key}: ${unplaced} tasks found no place`)
  note(`${key} looks`, looks / placements.length)
  note(key, placements.length / seconds)
  return { placements }
}

/** Returns services that together reserve 90% of the CPUs on the nodes where they can run. */
function filling(nodes: readonly Node[], view: ClusterView): readonly (readonly Task[])[] {
  const specs = mixedSpecs(3)
  const first = services(1, 1)[0]?.[0]
  const may = first ? view.rankings.of(first).ranking : undefined
  let left = 0
  for (const node of nodes) {
    const info = view.nodes.get(node.id)
    if (info && may?.accepts(info))
      left += FULL_SHARE * (node.description?.resources?.nanoCpus ?? 0)
  }
  return services(SERVICES, TASKS / SERVICES, specs).filter(group => {
    const cpus = group[0]?.spec?.resources?.reservations?.nanoCpus ?? 0
    left -= cpus * group.length
    return left >= 0
  })
}

/**
 * Measures the time between consecutive placements in a group, including the cost of reading the
 * clock.
 */
class TimedView extends ClusterView {
  readonly times: number[] = []
  #last = 0n

  override place(placement: TaskPlacement, info: SchedulerNodeInfo): void {
    super.place(placement, info)
    const now = process.hrtime.bigint()
    if (this.#last > 0n) this.times.push(Number(now - this.#last) / 1_000)
    this.#last = now
  }

  quantile(share: number): number {
    const warm = this.times.slice(10_000).toSorted((a, b) => a - b)
    return warm[Math.floor(share * warm.length)] ?? Number.NaN
  }
}

function latency(note: Note): void {
  const uniform = new TimedView()
  viewOf(aCluster(NODES).nodes, uniform)
  const groups = services(SERVICES, TASKS / SERVICES)
  announce(uniform, groups)
  placeAll(uniform, groups)
  note('A4 p50', uniform.quantile(0.5))
  note('A4 p99', uniform.quantile(0.99))
  const { nodes } = aCluster(NODES, true)
  const different = new TimedView()
  viewOf(nodes, different)
  const sizes = filling(nodes, different)
  announce(different, sizes)
  placeAll(different, sizes)
  note('A4 mixed p99', different.quantile(0.99))
}

/**
 * Queues a variety of tasks that are too large for any node, then measures the cost of no-op node
 * updates.
 */
function parked(note: Note): void {
  const { nodes, view } = aCluster(NODES)
  const waiting = new PendingQueue(view)
  const groups = services(WAITING_SHAPES, WAITING / WAITING_SHAPES, n => aSpec(17 + n / 100))
  for (const task of groups.flat()) view.putTask(task)
  waiting.reset()
  waiting.park(waiting.take())
  const events = nodes.slice(0, EVENTS).map(before => changed(before, { ...before }))
  const seconds = cpuSeconds(() => {
    for (const event of events) {
      view.apply(event)
      waiting.notice(event)
    }
  })
  if (waiting.take().length > 0) throw new Error('an event that cannot help woke a task')
  note('A6', (seconds / EVENTS) * 1e6)
}

function manyNodes(note: Note): void {
  const { nodes } = aCluster(MANY_NODES)
  const groups = services(1_000, 1)
  const seconds = cpuSeconds(() => {
    const { unplaced } = placeAll(viewOf(nodes), groups)
    if (unplaced > 0) throw new Error(`${unplaced} tasks found no place`)
  })
  note('A8', seconds * 1_000)
}

function replacements(gone: readonly Task[]): readonly (readonly Task[])[] {
  const groups = new Map<string, Task[]>()
  for (const task of gone) {
    const status = task.status && { ...task.status, state: TaskState.PENDING }
    const anew = { ...task, id: `${task.id}-anew`, nodeId: '', status }
    groups.set(task.serviceId, [...(groups.get(task.serviceId) ?? []), anew])
  }
  return [...groups.values()]
}

function down(node: Node): Node {
  return { ...node, status: node.status && { ...node.status, state: NodeState.DOWN } }
}

function changed(before: Node, after: Node): StoreChange {
  return { kind: 'node', before, after }
}

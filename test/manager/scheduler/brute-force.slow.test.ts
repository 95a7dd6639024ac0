// Goal: a group of tasks is placed exactly as if the whole cluster state were evaluated for each
// task. Tasks are spread evenly at every preference level, reservations and limits are respected,
// and as many tasks as fit are placed.
// Method: compare with a naive scheduler on 10,000 small random clusters.
import t from 'tap'
import * as fc from 'fast-check'
import { FEW_BRANCHES } from '../../../manager/scheduler/branch.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { TASK_CPUS } from '../../../manager/scheduler/fullness.ts'
import { FAILURES_MAX } from '../../../manager/scheduler/node-info.ts'
import { filtersFor } from '../../../manager/scheduler/filters.ts'
import { toAssignedTask, placeGroup } from '../../../manager/scheduler/place.ts'
import { scoresOf } from '../../../manager/scheduler/score.ts'
import {
  type Node,
  NodeState,
  type Service,
  type Task,
  PlacementStrategy,
  TaskState,
} from '../../../proto/index.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

const CPU = 1e9
const RUNS = 10_000
const NOW_MS = 1_000_000

interface Case {
  readonly nodes: readonly Node[]
  readonly running: readonly Task[]
  readonly waiting: readonly Task[]
  /** The service's recently failed tasks: either none, or five on one node. */
  readonly failed: readonly Task[]
}

const aNodeOfZone = (zone: fc.Arbitrary<string>) =>
  fc.record({ cpus: fc.integer({ min: 1, max: 4 }), zone, rack: fc.constantFrom('1', '2') })

const fewNodes = fc.array(aNodeOfZone(fc.constantFrom('a', 'b', '')), {
  minLength: 1,
  maxLength: 5,
})

/**
 * Generates enough zones to exceed FEW_BRANCHES, the most that the scheduler compares one by one.
 */
const manyZones = fc
  .array(aNodeOfZone(fc.constant('')), { minLength: FEW_BRANCHES - 2, maxLength: FEW_BRANCHES + 8 })
  .map(nodes => nodes.map((node, at) => ({ ...node, zone: `z${at % (FEW_BRANCHES + 4)}` })))

const aCase = caseOf(fewNodes, { running: 6, wanted: 8 })
const aWideCase = caseOf(manyZones, { running: 20, wanted: 90 })

/**
 * Builds a test case. `most` limits the number of running tasks and the number of waiting tasks.
 */
function caseOf(
  nodes: typeof fewNodes,
  most: { readonly running: number; readonly wanted: number },
): fc.Arbitrary<Case> {
  return fc
    .record({
      nodes,
      running: fc.array(
        fc.record({ node: fc.nat(), other: fc.boolean(), cpus: fc.constantFrom(0, 1) }),
        { maxLength: most.running },
      ),
      wanted: fc.integer({ min: 1, max: most.wanted }),
      cpus: fc.constantFrom(0, 1, 2),
      levels: fc.constantFrom([], ['zone'], ['zone', 'rack'], ['rack', 'zone']),
      constrained: fc.boolean(),
      failing: fc.option(fc.nat(4), { freq: 3 }),
      maxReplicasPerNode: fc.constantFrom(0, 0, 1, 2),
      strategy: fc.constantFrom(PlacementStrategy.SPREAD, PlacementStrategy.BINPACK),
    })
    .map((x): Case => {
      const nodes = x.nodes.map(({ cpus, zone, rack }, at) =>
        aNode(`n${at}`, {
          spec: {
            annotations: { name: `n${at}`, labels: zone === '' ? { rack } : { zone, rack } },
          },
          description: {
            ...aDescription(`n${at}`),
            resources: { nanoCpus: cpus * CPU, memoryBytes: 0 },
          },
        }),
      )
      const service = (name: string, cpus: number): Service =>
        aService(name, {
          task: aTaskSpec({
            resources: { reservations: { nanoCpus: cpus * CPU } },
            placement: {
              preferences: x.levels.map(label => ({ spread: `node.labels.${label}` })),
              constraints: x.constrained ? ['node.labels.rack==1'] : [],
              maxReplicasPerNode: x.maxReplicasPerNode,
              strategy: x.strategy,
            },
          }),
        })
      let nextSlot = x.wanted + 1
      const room = new Map(nodes.map(node => [node.id, node.description?.resources?.nanoCpus ?? 0]))
      const running = x.running.flatMap(({ node, other, cpus }) => {
        const id = nodes[node % nodes.length]?.id ?? ''
        const left = (room.get(id) ?? -1) - cpus * CPU
        if (left < 0) return []
        room.set(id, left)
        return [aTask(service(other ? 'other' : 'web', cpus), { nodeId: id, slot: nextSlot++ })]
      })
      const web = service('web', x.cpus)
      const waiting = Array.from({ length: x.wanted }, (_, slot) =>
        aTask(web, { slot: slot + 1, nodeId: '', status: { state: TaskState.PENDING } }),
      )
      const failing = x.failing === null ? undefined : nodes[x.failing]
      const failed = Array.from({ length: failing ? FAILURES_MAX : 0 }, () =>
        aTask(web, {
          nodeId: failing?.id ?? '',
          desiredState: TaskState.SHUTDOWN,
          status: { state: TaskState.FAILED, appliedAtMs: NOW_MS - 1_000 },
        }),
      )
      return { nodes, running, waiting, failed }
    })
}

const isUp = (node: Node): boolean => node.status?.state === NodeState.NODE_READY

const cpusOf = (task: Task): number => task.spec?.resources?.reservations?.nanoCpus ?? 0

/**
 * A naive reference scheduler that evaluates the whole cluster state for every task. Returns each
 * task's node, or '' if the task fits on no node.
 */
function naive({ nodes, running, waiting, failed }: Case): string[] {
  const state = [...running]
  return waiting.map(task => {
    const { placement } = task.spec ?? {}
    const on = (node: Node): Task[] => state.filter(other => other.nodeId === node.id)
    const own = (node: Node): number => on(node).filter(o => o.serviceId === task.serviceId).length
    const used = (node: Node): number => on(node).reduce((sum, other) => sum + cpusOf(other), 0)
    const has = (node: Node): number => node.description?.resources?.nanoCpus ?? 0
    const label = (node: Node, name: string): string => node.spec?.annotations?.labels[name] ?? ''
    const most = placement?.maxReplicasPerNode ?? 0
    const isAllowed = (node: Node): boolean =>
      isUp(node) && ((placement?.constraints.length ?? 0) === 0 || label(node, 'rack') === '1')
    let left = nodes.filter(
      node =>
        isAllowed(node) &&
        used(node) + cpusOf(task) <= has(node) &&
        (most === 0 || own(node) < most),
    )
    let branch: readonly Node[] = nodes
    for (const { spread } of placement?.preferences ?? []) {
      const name = spread.split('.')[2] ?? ''
      const values = [...new Set(left.map(node => label(node, name)))].toSorted()
      const tasksIn = (value: string): number =>
        branch.filter(n => label(n, name) === value).reduce((sum, n) => sum + own(n), 0)
      const perNode = (value: string): number => {
        const nodes = branch.filter(n => label(n, name) === value && isAllowed(n))
        return nodes.reduce((sum, n) => sum + on(n).length, 0) / nodes.length
      }
      const emptiest = (a: string, b: string): number =>
        tasksIn(a) - tasksIn(b) || perNode(a) - perNode(b)
      const best = values.toSorted(emptiest)[0]
      left = left.filter(node => label(node, name) === best)
      branch = branch.filter(node => label(node, name) === best)
    }
    const load = (node: Node): number => used(node) / has(node)
    const full = (node: Node): number => (used(node) + on(node).length * TASK_CPUS) / has(node)
    const spread = (a: Node, b: Node): number =>
      own(a) - own(b) || full(a) - full(b) || on(a).length - on(b).length
    const pack = (a: Node, b: Node): number => load(b) - load(a) || on(b).length - on(a).length
    const order = placement?.strategy === PlacementStrategy.BINPACK ? pack : spread
    const fails = (node: Node): number => (failed[0]?.nodeId === node.id ? 1 : 0)
    const [chosen] = left.toSorted(
      (a, b) => fails(a) - fails(b) || order(a, b) || (a.id < b.id ? -1 : 1),
    )
    if (chosen) state.push({ ...task, nodeId: chosen.id })
    return chosen?.id ?? ''
  })
}

function viewOf({ nodes, running, failed }: Case): ClusterView {
  const view = new ClusterView()
  for (const after of nodes) view.apply({ kind: 'node', before: undefined, after })
  for (const task of [...running, ...failed]) view.putTask(task)
  return view
}

t.test(`${RUNS} small clusters get the same placements as with a naive scheduler`, async t => {
  let [given, refused] = [0, 0]
  await fc.assert(
    fc.property(aCase, each => {
      const { assigned, unplaced } = agree(each, viewOf(each))
      given += assigned.length
      refused += unplaced.length
    }),
    { numRuns: RUNS, seed: 4 },
  )
  t.ok(given > RUNS && refused > RUNS, `${given} tasks placed, ${refused} correctly rejected`)
})

t.test('the explanation agrees with the decision: no other node has better scores', async t => {
  const by = new Map<string, number>()
  await fc.assert(
    fc.property(aCase, each => {
      const view = viewOf(each)
      const last = placeGroup(each.waiting, view, { nowMs: NOW_MS }).assigned.at(-1)
      const home = view.nodes.get(last?.nodeId ?? '')
      if (!last || !home) return true
      view.removeTask(last.task.id)
      const filters = filtersFor(last.task, view)
      const told = scoresOf(last.task, home, view, { filters, nowMs: NOW_MS })
      by.set(told.decidedBy, (by.get(told.decidedBy) ?? 0) + 1)
      return told.isBest
    }),
    { numRuns: 2_000, seed: 6 },
  )
  t.ok(by.size >= 8, `decided by ${[...by].map(([part, times]) => `${part}: ${times}`).join(', ')}`)
})

t.test('clusters with many zones get the same placements as with a naive scheduler', async t => {
  let [given, refused] = [0, 0]
  await fc.assert(
    fc.property(aWideCase, each => {
      const { assigned, unplaced } = agree(each, viewOf(each))
      given += assigned.length
      refused += unplaced.length
    }),
    { numRuns: 300, seed: 4 },
  )
  t.ok(given > 3_000 && refused > 100, `${given} tasks placed, ${refused} correctly rejected`)
})

t.test('the placements still agree after random changes of nodes and tasks', async t => {
  const anEvent = fc.record({
    what: fc.constantFrom('end', 'end', 'down', 'up', 'label', 'add', 'remove', 'place'),
    which: fc.nat(),
    zone: fc.constantFrom('a', 'b', ''),
  })
  const either = fc.oneof({ weight: 15, arbitrary: aCase }, { weight: 1, arbitrary: aWideCase })
  let [count, passes] = [0, 0]
  await fc.assert(
    fc.property(either, fc.array(anEvent, { maxLength: 12 }), (start, events) => {
      const view = viewOf(start)
      let now = start
      let nextSlot = start.waiting.length + start.running.length + 1
      const place = (prefix: string): void => {
        const waiting = start.waiting.map(task => ({
          ...task,
          id: `${prefix}-${task.id}`,
          slot: nextSlot++,
        }))
        const { assigned } = agree({ ...now, waiting }, view)
        const running = assigned.map(placement => toAssignedTask(placement.task, placement, NOW_MS))
        now = { ...now, running: [...now.running, ...running] }
        count += assigned.length
        passes += 1
      }
      place('first')
      for (const [at, event] of events.entries()) {
        now = happen(now, view, event)
        if (event.what === 'place') place(`at${at}`)
      }
      place('last')
    }),
    { numRuns: 2_000, seed: 5 },
  )
  t.ok(count > 2_000, `${count} tasks in ${passes} passes`)
})

/**
 * Compares the placements computed from the cluster view with those of the naive scheduler.
 * @throws Error if they differ
 */
function agree(each: Case, view: ClusterView): ReturnType<typeof placeGroup> {
  const result = placeGroup(each.waiting, view, { nowMs: NOW_MS })
  const got = [...result.assigned.map(task => task.nodeId), ...result.unplaced.map(() => '')]
  const should = naive(each)
  if (got.join() !== should.join()) throw new Error(`${got.join()} instead of ${should.join()}`)
  return result
}

/** Applies one event to both the test case and the scheduler's view of the cluster. */
function happen(
  now: Case,
  view: ClusterView,
  { what, which, zone }: { readonly what: string; readonly which: number; readonly zone: string },
): Case {
  const task = now.running[which % now.running.length]
  if (what === 'end') {
    if (task) view.removeTask(task.id)
    return { ...now, running: now.running.filter(other => other !== task) }
  }
  const node = now.nodes[which % now.nodes.length]
  const set = (before: Node | undefined, after: Node | undefined): Case => {
    view.apply({ kind: 'node', before, after })
    const others = now.nodes.filter(other => other !== before)
    return { ...now, nodes: after ? [...others, after] : others }
  }
  if (what === 'add') {
    const id = `new${which}`
    if (now.nodes.some(other => other.id === id)) return now
    return set(undefined, aNode(id, { spec: { annotations: { name: id, labels: { zone } } } }))
  }
  if (!node?.spec?.annotations || !node.status) return now
  const { annotations } = node.spec
  const labels = { ...annotations.labels, zone }
  switch (what) {
    case 'down':
      return set(node, { ...node, status: { ...node.status, state: NodeState.DOWN } })
    case 'up':
      return set(node, { ...node, status: { ...node.status, state: NodeState.NODE_READY } })
    case 'label':
      return set(node, { ...node, spec: { ...node.spec, annotations: { ...annotations, labels } } })
    case 'remove':
      // Keep the last node, because the naive scheduler needs one.
      return now.nodes.length > 1 ? set(node, undefined) : now
    default:
      return now
  }
}

t.test('binpack fills one node before the next, spread alternates between them', async t => {
  const nodes = ['n1', 'n2', 'n3'].map(id => aNode(id))
  const run = (strategy: PlacementStrategy): readonly string[] => {
    const web = aService('web', {
      task: aTaskSpec({
        resources: { reservations: { nanoCpus: 2 * CPU } },
        placement: { strategy },
      }),
    })
    const waiting = [1, 2, 3].map(slot =>
      aTask(web, { slot, nodeId: '', status: { state: TaskState.PENDING } }),
    )
    const view = viewOf({ nodes, running: [], waiting, failed: [] })
    return placeGroup(waiting, view, { nowMs: 1 }).assigned.map(task => task.nodeId)
  }
  t.same(run(PlacementStrategy.BINPACK), ['n1', 'n1', 'n2'])
  t.same(run(PlacementStrategy.SPREAD), ['n1', 'n2', 'n3'])
})

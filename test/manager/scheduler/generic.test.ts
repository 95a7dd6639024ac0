// Goal: a generic resource, such as a GPU, is never assigned to two tasks.
// Method: place random tasks on a node whose devices change, then test one case for each rule.
import t from 'tap'
import * as fc from 'fast-check'
import { violators } from '../../../manager/workloads/orchestrator/unfit.ts'
import { filtersFor } from '../../../manager/scheduler/filters.ts'
import { SchedulerNodeInfo, PlacedTask } from '../../../manager/scheduler/node-info.ts'
import { placeGroup } from '../../../manager/scheduler/place.ts'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { make } from '../../../proto/codec.ts'
import type { GenericResource, Node, Task, TaskSpecInit } from '../../../proto/index.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { claimGeneric, genericAmount } from '../../../services/resource/generic.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

const named = (kind: string, names: readonly string[]): GenericResource => ({
  kind,
  count: 0,
  names: [...names],
})
const counted = (kind: string, count: number): GenericResource => ({ kind, count, names: [] })

function nodeWith(...generic: readonly GenericResource[]): Node {
  const resources = { nanoCpus: 4e9, memoryBytes: 2 ** 33, generic }
  return aNode('n1', { description: { ...aDescription('n1'), resources } })
}

/** Builds a task on n1 that has been assigned the given generic resources. */
function holder(id: string, ...generic: readonly GenericResource[]): Task {
  const wants = generic.map(entry => counted(entry.kind, genericAmount(entry)))
  const service = aService('ml', {
    task: aTaskSpec({ resources: { reservations: { generic: wants } } }),
  })
  return aTask(service, {
    id,
    nodeId: 'n1',
    assignedGeneric: { nanoCpus: 0, memoryBytes: 0, generic },
  })
}

const gpuTask = (count: number): TaskSpecInit => ({
  container: { image: 'ml:1', deviceRequests: [{ count, capabilities: ['gpu'] }] },
})

const step = fc.oneof(
  fc.record({ what: fc.constant('claim' as const), count: fc.integer({ min: 1, max: 3 }) }),
  fc.record({ what: fc.constant('end' as const), at: fc.nat(9) }),
  fc.record({
    what: fc.constant('devices' as const),
    names: fc.uniqueArray(fc.constantFrom('a', 'b', 'c', 'd', 'e')),
    licences: fc.nat(4),
  }),
)

t.test(
  'never assigns a named resource twice or exceeds a count, in any order of events',
  async t => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), steps => {
        const info = new SchedulerNodeInfo(
          nodeWith(named('gpu', ['a', 'b', 'c']), counted('licence', 3)),
        )
        const live = new Map<string, PlacedTask>()
        let made = 0
        for (const now of steps) {
          if (now.what === 'devices')
            info.setNode(nodeWith(named('gpu', now.names), counted('licence', now.licences)))
          else if (now.what === 'end') {
            const gone = [...live.values()][now.at % Math.max(1, live.size)]
            if (!gone) continue
            live.delete(gone.task.id)
            info.remove(gone)
          } else {
            const wanted = [counted('gpu', now.count), counted('licence', 1)]
            const got = claimGeneric(wanted, info.available.generic)
            if (!got) continue
            const there = info.node.description?.resources?.generic ?? []
            const free = (kind: string): number => {
              const all = there.find(entry => entry.kind === kind)
              const used = [...live.values()].flatMap(({ task }) =>
                (task.assignedGeneric?.generic ?? []).filter(entry => entry.kind === kind),
              )
              const gone = new Set(used.flatMap(entry => entry.names))
              return kind === 'gpu'
                ? (all?.names.filter(name => !gone.has(name)).length ?? 0)
                : (all?.count ?? 0) - used.reduce((sum, entry) => sum + entry.count, 0)
            }
            if (free('gpu') < now.count || free('licence') < 1) return false
            const names = got.find(entry => entry.kind === 'gpu')?.names ?? []
            const held = [...live.values()].flatMap(
              ({ task }) => task.assignedGeneric?.generic.flatMap(entry => entry.names) ?? [],
            )
            const exists = there.find(entry => entry.kind === 'gpu')?.names ?? []
            if (names.some(name => held.includes(name) || !exists.includes(name))) return false
            const occupant = new PlacedTask(holder(`t${made++}`, ...got))
            live.set(occupant.task.id, occupant)
            info.put(occupant)
          }
        }
        return true
      }),
      { numRuns: 500 },
    )
    t.pass('500 lives')
  },
)

t.test('GPUs requested by number are assigned by name, each to one task', async t => {
  const view = new ClusterView()
  const after = nodeWith(named('gpu', ['GPU-1', 'GPU-2', 'GPU-3']))
  view.apply({ kind: 'node', before: undefined, after })
  const service = aService('ml', { task: aTaskSpec(gpuTask(1)) })
  const waiting = [1, 2, 3, 4].map(slot =>
    aTask(service, { slot, nodeId: '', status: { state: TaskState.PENDING } }),
  )
  const placed = placeGroup(waiting, view, { nowMs: 1 })
  t.same(
    placed.assigned.map(({ generic }) => generic),
    ['GPU-1', 'GPU-2', 'GPU-3'].map(name => [named('gpu', [name])]),
  )
  t.equal(placed.unplaced.length, 1)
  const [filter] = filtersFor(waiting[0] as Task, view).filter(({ name }) => name === 'resources')
  const [info] = [...view.nodes.values()]
  t.equal(info && filter?.check(info), 'insufficient gpu: 1 requested, 0 available')
})

t.test('a resource requested by name is assigned to this task only', async t => {
  const there = [named('gpu', ['a', 'b', 'c'])]
  const two = { kind: 'gpu', count: 2, names: [] }
  t.same(claimGeneric([two, named('gpu', ['a'])], there), [
    named('gpu', ['a']),
    named('gpu', ['b', 'c']),
  ])
  t.equal(claimGeneric([named('gpu', ['d'])], there), undefined)
  t.equal(
    claimGeneric([two, two], there),
    undefined,
    'three GPUs cannot satisfy a request for four',
  )
})

t.test(
  'the larger of two GPU requests applies, and a request for all GPUs reserves none',
  async t => {
    const spec = aTaskSpec({
      ...gpuTask(2),
      resources: {
        reservations: {
          generic: [
            { kind: 'gpu', count: 3 },
            { kind: 'usb', count: 1 },
          ],
        },
      },
    })
    t.same(demandOf(make(v1.TaskSpec, spec)).generic, [counted('usb', 1), counted('gpu', 3)])
    t.same(demandOf(make(v1.TaskSpec, gpuTask(-1))).generic, [])
    t.same(demandOf(null).generic, [])
    const all = aTask(aService('ml', { task: aTaskSpec(gpuTask(-1)) }), { nodeId: '' })
    const view = new ClusterView()
    const [filter] = filtersFor(all, view).filter(({ name }) => name === 'resources')
    t.equal(filter?.check(new SchedulerNodeInfo(nodeWith())), 'node has no GPU')
    const busy = new SchedulerNodeInfo(nodeWith(named('gpu', ['a'])))
    busy.put(new PlacedTask(holder('x', named('gpu', ['a']))))
    t.equal(filter?.check(busy), undefined, 'the GPU is shared with the task that reserved it')
  },
)

t.test('a task is rejected when its device was removed from the node; the others stay', async t => {
  const tasks = [holder('keeps', named('gpu', ['a'])), holder('lost', named('gpu', ['b']))]
  const ids = (node: Node) => violators(node, tasks, () => undefined).map(task => task.id)
  t.same(ids(nodeWith(named('gpu', ['a', 'b']))), [])
  t.same(ids(nodeWith(named('gpu', ['a', 'c']))), ['lost'])
  t.same(ids(nodeWith()), ['keeps', 'lost'])
})

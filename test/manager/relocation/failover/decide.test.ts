// Goal: volumes fail over together, to a sufficiently recent backup, and only when it is certain
// that their node has stopped writing. Otherwise the decision explains why failover is blocked.
// Method: test the pure decision function with hand-built inputs. The simulation and
// test/e2e/failover.test.ts cover the whole failover.
import t from 'tap'
import {
  decideFailover,
  type FailoverMember,
  type FailoverInput,
  RETRY_MS,
} from '../../../../manager/relocation/failover/decide.ts'
import { leasedVolumes, withLeases } from '../../../../manager/relocation/failover/leases.ts'
import { hasConfirmedLease } from '../../../../manager/data/volumes/restore/lost-home.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type Node, NodeState, type NodeStatus, v1, TaskState } from '../../../../proto/index.ts'

const MINUTE = 60_000
const LOST_MS = 100 * MINUTE
const failover = { afterMs: 2 * MINUTE, maxAgeMs: 10 * MINUTE }

function aHome(status: Partial<NodeStatus> = {}, volumeLeaseIds = ['db', 'log']): Node {
  return make(v1.Node, {
    id: 'n1',
    description: { hostname: 'h1', volumeLeaseIds },
    volumeLeases: ['db', 'log'].map(volume => ({ id: volume, volume })),
    status: { state: NodeState.DOWN, sinceMs: LOST_MS, fenced: true, ...status },
  })
}

/**
 * @param ages the age of each backup, in minutes, at the time the node was lost; backups of equal
 * age form a set
 */
function aMember(name: string, ages = [1], init: InitOf<typeof v1.Volume> = {}): FailoverMember {
  const copies = [{ nodeId: 'n1' }]
  return {
    volume: make(v1.Volume, {
      id: name,
      spec: { annotations: { name } },
      copies,
      failover,
      ...init,
    }),
    sources: ages.map(age => ({
      holderId: 'n2',
      snapshot: `${name}-${age}`,
      setId: `set-${age}`,
      capturedAtMs: LOST_MS - age * MINUTE,
    })),
  }
}

function decided(changes: Partial<FailoverInput>): string {
  const { nowMs = LOST_MS + failover.afterMs } = changes
  const decision = decideFailover({
    members: [aMember('db')],
    home: aHome(),
    tasks: [],
    mode: 'automatic',
    nowMs,
    ...changes,
  })
  if (decision.do === 'block') return decision.obstacle
  if (decision.do === 'wait') return `wait ${(decision.dueMs ?? Infinity) - nowMs}`
  const snapshots = decision.members.map(({ sources }) => sources[0]?.snapshot)
  return `restore ${snapshots.join(' ')}, losing ${decision.lostMs / MINUTE}m`
}

t.test('a volume fails over when its node has been lost long enough and is fenced', async t => {
  t.equal(decided({}), 'restore db-1, losing 1m')
  t.equal(decided({ nowMs: LOST_MS + MINUTE }), `wait ${MINUTE}`)
  t.equal(decided({ nowMs: LOST_MS + MINUTE, mode: 'manual' }), 'restore db-1, losing 1m')
  t.equal(decided({ nowMs: LOST_MS + 90 * MINUTE }), 'restore db-1, losing 1m', 'age at the loss')
  t.equal(decided({ home: aHome({ fenced: false }) }), 'wait Infinity')
  t.equal(decided({ members: [aMember('db', [1], { move: { id: 'm' } })] }), 'wait Infinity')
  for (const state of [NodeState.NODE_READY, NodeState.SUSPECT])
    t.equal(decided({ home: aHome({ state }), mode: 'forced' }), 'wait Infinity')
})

t.test('only a forced failover accepts a risk', async t => {
  const risks: readonly (readonly [Partial<FailoverInput>, RegExp])[] = [
    [{ home: aHome({ fenced: false, unattended: true }) }, /daemon on h1 exited/],
    [{ home: aHome({}, ['earlier']) }, /h1 has not confirmed/],
    [{ members: [aMember('db', [1], { awaitsInventory: true })] }, /newer copy/],
    [{ home: undefined }, /node was removed/],
    [{ members: [aMember('db', [11])] }, /11m0s old .* \(limit: 10m0s\)/],
    [{ members: [aMember('db'), aMember('log', [2])] }, /not taken at the same point in time/],
    [{ members: [aMember('db'), aMember('x', [1], { failover: null })] }, /x .*no failover policy/],
  ]
  for (const [situation, obstacle] of risks) {
    t.match(decided(situation), obstacle)
    t.match(decided({ ...situation, mode: 'manual' }), obstacle)
    t.match(decided({ ...situation, mode: 'forced' }), /^restore db-/)
  }
  t.match(decided({ home: aHome({ fenced: false }), mode: 'manual' }), /up to a minute/)
  t.match(decided({ members: [aMember('db', [])], mode: 'forced' }), /no available node has/)
})

t.test('volumes are restored from their newest common set, by the strictest policy', async t => {
  const members = [aMember('db', [1, 3]), aMember('log', [2, 3])]
  t.equal(decided({ members }), 'restore db-3 log-3, losing 3m')
  const strict = (policy: object): Partial<FailoverInput> => ({
    members: [aMember('db', [3]), aMember('log', [3], { failover: { ...failover, ...policy } })],
  })
  t.match(decided(strict({ maxAgeMs: 2 * MINUTE })), /limit: 2m0s/)
  t.equal(decided(strict({ afterMs: 3 * MINUTE })), `wait ${MINUTE}`)
})

t.test('a failed attempt is repeated after a pause', async t => {
  const endedAtMs = LOST_MS + failover.afterMs
  const lastMove = { id: 'm', error: 'h2 is down', endedAtMs }
  const members = [aMember('db', [1], { lastMove, lastFailover: { moveId: 'm' } })]
  t.equal(decided({ members }), 'the last attempt failed: h2 is down')
  t.match(decided({ members, nowMs: endedAtMs + RETRY_MS }), /^restore/)
})

t.test('a confirmation does not count for a policy that was removed and set again', async t => {
  const renew = (node: Node, ...names: string[]): Node =>
    withLeases(
      node,
      names.map(volume => ({ volume })),
      () => 'new',
    )
  t.ok(hasConfirmedLease(renew(aHome(), 'db'), 'db'))
  t.notOk(hasConfirmedLease(renew(renew(aHome()), 'db'), 'db'))
  const moving = aMember('db', [], { move: { toNodeId: 'n2' } }).volume
  const without = aMember('x', [], { failover: null }).volume
  t.same(Object.fromEntries(leasedVolumes([moving, without])), {
    n1: [{ volume: 'db' }],
    n2: [{ volume: 'db' }],
  })
})

t.test('a volume whose engine is down fails over only after its writers have exited', async t => {
  const node = aHome({ state: NodeState.UNABLE, fenced: false })
  const withProblem = (part: string, { description, ...rest }: Node = node): Node => ({
    ...rest,
    description: description && { ...description, problems: [{ part, reason: 'broken' }] },
  })
  const home = withProblem('engine')
  const db = (state: TaskState, appliedAtMs = LOST_MS) => [
    make(v1.Task, { serviceName: 'db', slot: 1, status: { state, appliedAtMs, runningAtMs: 1 } }),
  ]
  t.equal(decided({ home, tasks: db(TaskState.FAILED) }), 'restore db-1, losing 1m')
  t.equal(decided({ home: withProblem('disk'), mode: 'forced' }), 'wait Infinity')
  for (const state of [TaskState.STARTING, TaskState.RUNNING])
    t.match(decided({ home, tasks: db(state), mode: 'forced' }), /db.1 may still be running/)
  const late = db(TaskState.FAILED, LOST_MS + MINUTE)
  t.equal(decided({ home, tasks: late }), `wait ${MINUTE}`)
  t.equal(decided({ home, tasks: late, mode: 'manual' }), 'restore db-1, losing 2m')
  const status = { state: TaskState.RUNNING, container: { state: 'exited' } }
  const engine = { restartPolicy: 'always' }
  const tasks = [make(v1.Task, { containerWorkloadId: 'w', engine, status })]
  t.match(decided({ home, tasks }), /may start it again/)
  t.match(decided({ home, tasks, mode: 'forced' }), /^restore/)
  t.match(
    decided({ home: withProblem('engine', aHome()), tasks: db(TaskState.RUNNING) }),
    /was not responding when the node was lost/,
    'an agent cannot fence without its engine',
  )
})

t.test('a backup that may be inconsistent needs the mode live, even with --force', async t => {
  const membersWith = (autoPause: boolean): FailoverMember[] => {
    const { volume, sources } = aMember('db', [1], { backup: { autoPause } })
    return [{ volume, sources: sources.map(each => ({ ...each, torn: true })) }]
  }
  t.match(decided({ members: membersWith(true) }), 'may be inconsistent')
  t.match(decided({ members: membersWith(true), mode: 'forced' }), 'may be inconsistent')
  t.match(decided({ members: membersWith(false) }), 'restore db-1')
})

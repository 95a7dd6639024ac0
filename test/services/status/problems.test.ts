// Goal: each condition of the cluster is listed once, and only for the users who may view it.
// Method: store hand-built objects, and list their problems.
import t from 'tap'
import { listProblems } from '../../../manager/api/cluster/problems.ts'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import {
  CertificateIssuer,
  NodeRole,
  NodeState,
  Reachability,
  RolloutCode,
  RolloutPhase,
  RolloutStage,
  type SiteCertificateInit,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { certificateFinding } from '../../../services/status/domains.ts'
import { caller } from '../../manager/api/fixture.ts'
import { aNetwork, aNode, aService, aTask } from '../../manager/world.ts'
import { frozen, problemsIn, sentences } from './support.ts'

const { NODE_READY: READY, DOWN, SUSPECT, UNABLE } = NodeState
const DAY_MS = 86_400_000

/** A follower's view of its group. */
function group(oneSuffices = false, diskLow = false, etcdError = ''): Partial<ControlDeps> {
  const status = { raftId: 2, leader: 1, peers: [{ raftId: 1, address: 'm1:2377' }], oneSuffices }
  const fetchFacts = async () => make(v1.ManagerFacts, { diskLow, etcdError })
  return { raft: { status: () => status, fetchFacts } as never }
}

function managers(states: readonly NodeState[], oneSuffices = false) {
  const node = states.map((state, at) => {
    const reachability = state === READY ? Reachability.REACHABLE : Reachability.UNREACHABLE
    return aNode(`m${at + 1}`, { manager: { reachability }, status: { state } })
  })
  return sentences({ node }, group(oneSuffices))
}

t.test('a lost manager is listed once, with its effect on the quorum', async t => {
  t.same(await managers([READY, READY, DOWN]), [
    'critical: m3 is down; one more manager failure would cause a loss of quorum',
  ])
  t.match(await managers([READY, READY, SUSPECT]), { length: 1, 0: /^critical: m3 is not resp/ })
  t.same(await managers([READY, READY, READY, READY, NodeState.UNKNOWN]), [
    'warning: m5 is unreachable as a manager; the cluster tolerates 1 more manager failure',
  ])
  t.match(await managers([READY, DOWN, DOWN], true), [/only one manager is left$/, /is left$/])
})

t.test('a promotion is a problem once it has stalled', async t => {
  const world = await frozen({})
  await world.store.update(tx =>
    tx.create('node', aNode('n1', { spec: { role: NodeRole.MANAGER } })),
  )
  t.same(await problemsIn(world), [])
  world.clock.advance(30_000)
  t.match(await problemsIn(world), [{ code: 'manager-not-joined' }])
})

t.test('without a leader, only that is listed, because the state may be outdated', async t => {
  const current = () => Promise.reject(new StatusError('Unavailable', 'no quorum'))
  const world = await frozen({ node: [aNode('n1', { status: { state: DOWN } })] })
  t.match(await problemsIn(world, { current, ...group() }), {
    length: 1,
    0: { code: 'no-leader' },
  })
  t.match(await problemsIn(world, { current, ...group(true) }), [{ remedy: /etcd/ }])
})

t.test('slow disks are named, and recovery is suggested only without a majority', async t => {
  const ids = [1, 2, 3]
  const node = ids.map(raftId => aNode(`m${raftId}`, { manager: { raftId } }))
  const world = await frozen({ node })
  const list = (leader: number, writeMs: readonly number[]) => {
    const peers = ids.map(raftId => ({ raftId, address: String(raftId - 1) }))
    const fail = () => Promise.reject(new StatusError('Unavailable', 'no response'))
    const fetchFacts = async (address: string) => {
      const diskWriteMs = writeMs[Number(address)]
      return diskWriteMs === undefined ? fail() : make(v1.ManagerFacts, { diskWriteMs })
    }
    const status = () => ({ raftId: 1, leader, peers })
    const raft = { status, fetchFacts, facts: () => fetchFacts('0') } as never
    return problemsIn(world, { raft, ...(leader === 0 && { current: fail }) })
  }
  const slow = { code: 'manager-disk-slow', name: 'm2', message: /2\.0 s/, remedy: /faster disk/ }
  t.match(await list(1, [5, 2_000, 100]), { length: 1, 0: slow })
  const electing = await list(0, [5, 2_000])
  t.match(electing, { length: 2, 0: { code: 'no-leader' }, 1: slow })
  t.notMatch(electing[0]?.remedy, /recover/)
  t.match(await list(0, [5]), [{ remedy: /skein cluster recover/ }])
})

t.test("a follower reports the leader's full disk", async t => {
  t.match(await sentences({}, group(false, true)), [/leader's disk is nearly full/])
})

t.test('a follower reports that etcd rejects writes', async t => {
  t.match(await sentences({}, group(true, false, 'quota')), [/rejects changes.*: quota/])
})

t.test('the conditions of hosts and networks are listed, critical ones first', async t => {
  const node = [
    aNode('h1', { drain: { failed: true } }),
    aNode('h2', { status: { state: UNABLE, message: 'engine: not responding' } }),
    aNode('h3', { description: { proxy: { problem: 'port 80 is in use' } } }),
    aNode('h4', { description: { unreachablePeers: [{ nodeId: 'h1' }] } }),
    aNode('h5', { description: { unreachablePeers: [{ nodeId: 'h1', encrypted: true }] } }),
    aNode('h6', { certificateExpiresAtMs: 3 * DAY_MS }),
    aNode('h7', { certificateExpiresAtMs: 30 * DAY_MS }),
  ]
  t.same(await sentences({ node, network: [aNetwork('back', { blockedBy: 'no free subnet' })] }), [
    'critical: h1 cannot be reached from h4, h5 over the overlay network',
    'critical: h2 is unable to start tasks: engine: not responding',
    'critical: h3 cannot start its proxy',
    'critical: h6 has not renewed its certificate, which expires in 3 days',
    'critical: back is stuck: no free subnet',
    'warning: h1 has a drain that stopped, because a volume could not be moved',
  ])
})

t.test('stopped and paused rollouts and missing copies are problems', async t => {
  const of = (init: InitOf<typeof v1.Service>) => {
    const web = aService('web', {}, init)
    return sentences({ node: [aNode('n1')], service: [web], task: [aTask(web)] })
  }
  const pause = { code: RolloutCode.PAUSED_BY_USER, name: 'ann' }
  const rollout = {
    stage: RolloutStage.STAGE_UPDATING,
    phase: RolloutPhase.ROLLOUT_UPDATING,
    pause,
  }
  t.same(await of({}), [])
  t.same(await of({ contentProblem: 'disk full' }), ['warning: web is missing copies: disk full'])
  t.match(await of({ rollout: { phase: RolloutPhase.ROLLOUT_STOPPED } }), [/was not started/])
  t.same(await of({ rollout, stopped: true }), [], 'its stack is stopped')
  t.same(await of({ rollout }), ['warning: web has an update paused by ann'])
})

t.test('crash-looping and unhealthy containers are problems; stopped ones are not', async t => {
  const of = async (status: InitOf<typeof v1.ContainerStatus>, state = READY) => {
    const spec = { annotations: { name: 'a' } }
    const task = make(v1.Task, {
      id: 't',
      containerWorkloadId: 'c',
      nodeId: 'n1',
      desiredState: TaskState.RUNNING,
      status: { state: TaskState.RUNNING, container: status },
    })
    const container = [make(v1.StandaloneContainer, { id: 'c', taskId: 't', spec })]
    const node = [aNode('n1', { status: { state } })]
    return problemsIn(await frozen({ node, container, task: [task] }))
  }
  const crashLoop = { restarts: 4, exitCode: 137, oomKilled: true }
  const looping = { state: 'running', crashLoop, lastLogLines: ['1', '2', '3', '\u001b[31m4'] }
  t.match(await of(looping), [
    {
      message: 'is crash-looping: restarted 4 times (exit code 137, out of memory)',
      output: ['2', '3', /^4$/],
    },
  ])
  t.match(await of({ state: 'exited', crashLoop: { restarts: 1, exitCode: 2 } }), [
    { message: 'has failed after 1 restart and will not be restarted again (exit code 2)' },
  ])
  t.match(await of(looping, DOWN), { length: 1, 0: { code: 'node-down' } })
  t.match(await of({ state: 'running', health: 'unhealthy' }), [{ code: 'unhealthy' }])
  for (const state of ['exited', 'paused', 'created', 'restarting'])
    t.same(await of({ state, health: 'unhealthy', exitCode: 137 }), [], state)
})

t.test('failed, overdue and unprotected backups are problems; cancelled ones are not', async t => {
  const of = async (backup: InitOf<typeof v1.VolumeBackup>) => {
    const volume = [make(v1.Volume, { id: 'v', spec: { annotations: { name: 'db' } }, backup })]
    const cluster = [make(v1.Cluster, { id: 'c', backup })]
    const problems = await problemsIn(await frozen({ volume, cluster }))
    t.notMatch(problems.map(({ message, remedy }) => message + remedy).join(), 'hunter2')
    return problems.map(({ code, kind }) => `${code} ${kind}`)
  }
  t.same(await of({ error: 'pg_dump: hunter2' }), ['backup-failed cluster', 'backup-failed volume'])
  t.same(await of({ late: true }), ['backup-overdue cluster', 'backup-overdue volume'])
  t.same(await of({ copiesError: 'no other node' }), ['backup-unprotected volume'])
  t.same(await of({ everyMs: 60_000, pausedMs: 3_001 }), ['backup-pause-long volume'])
  t.same(await of({ everyMs: 60_000, pausedMs: 3_000 }), [])
  t.same(await of({ pausedMs: 60_000 }), [], 'without a schedule')
  t.same(await of({ error: 'cancelled', cancelled: true }), [])
})

t.test('a certificate is a problem if it fails, or expires without a renewal', async t => {
  const of = (init: SiteCertificateInit, wantedIssuer = CertificateIssuer.ISSUER_ACME) => {
    const certificate = { chainPem: 'PEM', notAfterMs: 105 * DAY_MS, ...init }
    const listing = make(v1.CertificateListing, { certificate, wantedIssuer })
    return certificateFinding(listing, 100 * DAY_MS)?.message
  }
  t.equal(of({}), 'has a certificate that expires in 5 days')
  t.equal(of({ renewAtMs: 101 * DAY_MS }), undefined, 'short-lived')
  t.equal(of({ notAfterMs: 115 * DAY_MS }), undefined)
  t.equal(of({ chainPem: '' }), undefined, 'pending')
  t.equal(of({ chainPem: '', error: 'no DNS record' }), 'has no certificate')
  t.match(
    of({ error: 'rate limit', issuer: CertificateIssuer.ISSUER_ACME }),
    /could not be renewed$/,
  )
  t.match(of({ error: 'no DNS' }, CertificateIssuer.ISSUER_SECRET), /from its new issuer/)
  t.equal(of({ notAfterMs: 1 }), 'has an expired certificate')
  t.equal(of({ notAfterMs: 1 }, CertificateIssuer.ISSUER_NONE), undefined, 'unused')
})

t.test('a limited role sees only the problems and volumes of its own stacks', async t => {
  const stacks = ['shop', 'blog']
  const annotations = (stack: string) => ({ name: `${stack}_a`, labels: { [STACK_LABEL]: stack } })
  const grant = { rights: ['view'], stacks: ['blog'] }
  const world = await frozen({
    node: [
      aNode('n1', { status: { state: DOWN } }),
      aNode('n2', { description: { proxy: { running: true } } }),
    ],
    service: stacks.map(stack => {
      const routes = [{ host: `${stack}.test`, path: '/', port: 80 }]
      return aService(stack, { annotations: annotations(stack), routes }, { owner: stack })
    }),
    certificate: stacks.map(stack => make(v1.SiteCertificate, { id: `${stack}.test`, error: 'x' })),
    volume: stacks.map(id =>
      make(v1.Volume, { id, spec: { annotations: annotations(id) }, copies: [{ nodeId: 'n2' }] }),
    ),
    role: [make(v1.Role, { id: 'r', spec: { annotations: { name: 'crew' }, ...grant } })],
    credential: [
      make(v1.Credential, { id: 'k', spec: { annotations: { name: 'k' }, roles: ['crew'] } }),
    ],
  })
  const person = { credentialId: 'k', name: 'blogger', via: 'cli' } as const
  const deps = { ...world.deps, nodeId: () => 'n2' }
  const own = await listProblems(deps, { hostLoss: false }, { ...caller, role: 'person', person })
  t.same(
    own.problems.map(({ kind, stack }) => `${kind} ${stack}`),
    ['service blog', 'route blog', 'certificate blog'],
  )
  t.same(own.volumesWithoutBackup, ['blog_a'])
  t.equal((await problemsIn(world)).length, 7)
})

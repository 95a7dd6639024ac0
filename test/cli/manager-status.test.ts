// Goal: `manager status` shows each manager's Raft role and how many failures the cluster
// tolerates, even when some managers are unreachable.
// Method: check the exact text output and the JSON data for reports from three managers.
import t from 'tap'
import { groupObject, groupText } from '../../cli/output/manager-status.ts'
import { renderObject } from '../../cli/output/object.ts'
import { make } from '../../proto/codec.ts'
import { type ManagerFacts, type ManagerReport, v1 } from '../../proto/index.ts'

const NOW_MS = Date.UTC(2030, 0, 1)
const MIB = 1024 * 1024
const facts = (init: Partial<ManagerFacts> = {}): ManagerFacts => ({
  ...make(v1.ManagerFacts, {
    role: 'follower',
    term: 4,
    lastIndex: 120,
    commitIndex: 120,
    appliedIndex: 120,
    snapshotIndex: 100,
    snapshotAtMs: NOW_MS - 5 * 60_000,
    logBytes: 16 * MIB,
    diskFreeBytes: 30 * 1024 * MIB,
    diskTotalBytes: 40 * 1024 * MIB,
    fsyncP99Us: 2140,
    diskWriteMs: 0,
  }),
  ...init,
})
const inRaft = make(v1.GetManagerStatusResponse, { logFormat: 2, commonLogFormat: 2 })
const report = (n: number, init: Partial<ManagerReport> = {}): ManagerReport => ({
  ...make(v1.ManagerReport, {
    raftId: n,
    nodeId: `id${n}`,
    hostname: `h${n}`,
    address: `10.0.0.${n}:2377`,
  }),
  facts: facts(),
  ...init,
})

t.test('shows the status when all managers respond', async t => {
  const managers = [
    report(1, { facts: facts({ role: 'leader' }) }),
    report(2, { facts: facts({ lastIndex: 118, commitIndex: 117, appliedIndex: 116 }) }),
    report(3, {
      learner: true,
      facts: facts({
        role: 'learner',
        lastIndex: 20,
        commitIndex: 20,
        appliedIndex: 20,
        snapshotIndex: 0,
        diskFreeBytes: -1,
        fsyncP99Us: 0,
      }),
    }),
  ]
  const group = groupObject({ ...inRaft, raftId: 2, leader: 1, term: 4, managers })
  t.equal(
    groupText(group, NOW_MS),
    [
      'MANAGER   ADDRESS         ROLE       REACHABLE   TERM      LAST      COMMITTED   APPLIED   LAG       FSYNC P99   SNAPSHOT             LOG       DISK FREE',
      'h1        10.0.0.1:2377   leader     yes         4         120       120         120       0         2.1 ms      100, 5 minutes old   16MiB     30GiB (75%)',
      'h2 *      10.0.0.2:2377   follower   yes         4         118       117         116       2         2.1 ms      100, 5 minutes old   16MiB     30GiB (75%)',
      'h3        10.0.0.3:2377   learner    yes         4         20        20          20        100                   none yet             16MiB     ',
      '',
      'The cluster cannot tolerate the loss of a manager: 2 of 2 voting managers are reachable and the quorum is 2.',
      '2 voting managers tolerate no more failures than 1. Add or demote one manager.',
      '',
    ].join('\n'),
  )
})

t.test('without quorum, lists the unreachable managers, the reason and the next step', async t => {
  const silent = { facts: null, error: 'connection refused' }
  const managers = [report(1), report(2, silent), report(3, silent)]
  const group = groupObject({ ...inRaft, raftId: 1, leader: 0, term: 9, managers })
  const text = groupText(group, NOW_MS)
  t.match(text, /h2 is unreachable: connection refused\nh3 is unreachable/)
  t.match(
    text,
    /\nThe cluster currently has no leader\.\nThere is no quorum: 1 of 3 voting managers are reachable/,
  )
  t.match(text, /skein cluster recover/)
  t.match(text, /^h2 +10\.0\.0\.2:2377 +follower +no +$/m)
  t.match(JSON.parse(renderObject(group, 'json')), {
    Term: 9,
    Leader: '',
    Voters: 3,
    HealthyVoters: 1,
    Quorum: 2,
    CanLose: -1,
    Managers: [
      { Hostname: 'h1', Reachable: true, Self: true, Lag: 0, Facts: { lastIndex: 120 } },
      { Hostname: 'h2', Reachable: false, Error: 'connection refused', Lag: null, Facts: null },
      { Hostname: 'h3', Reachable: false },
    ],
  })
})

t.test('a partitioned former leader is not shown as leader', async t => {
  const managers = [report(1, { facts: facts({ role: 'leader', term: 3 }) }), report(2), report(3)]
  const { Managers: rows } = groupObject({ ...inRaft, raftId: 2, leader: 3, term: 4, managers })
  t.same(
    rows.map(row => row.Role),
    ['follower', 'follower', 'leader'],
  )
})

t.test(
  'warns when free disk space is near the minimum, and reports rejected changes below it',
  async t => {
    const mark = 64 * MIB
    const near = { diskFreeBytes: 100 * MIB, diskMarkBytes: mark }
    const managers = [
      report(1, { facts: facts({ role: 'leader', diskMarkBytes: mark }) }),
      report(2, { facts: facts(near) }),
      report(3, { facts: facts({ ...near, diskFreeBytes: 80 * MIB, diskLow: true }) }),
    ]
    const text = groupText(
      groupObject({ ...inRaft, raftId: 1, leader: 1, term: 4, managers }),
      NOW_MS,
    )
    t.match(
      text,
      /\nh2 is low on disk space \(100MiB free\) and will reject changes when less than 64MiB is free\n/,
    )
    t.match(
      text,
      /\nh3 is rejecting changes because it has only 80MiB of free disk space \(minimum 64MiB\); free up space/,
    )
    t.notMatch(text, /h1 (is low|is rejecting)/)
  },
)

t.test('a manager that cannot use etcd is listed, and is not a spare', async t => {
  const locked = { facts: facts({ etcdError: 'wrong password' }) }
  const textOf = (first: ManagerReport): string => {
    const managers = [first, report(2, locked), report(3, locked)]
    const status = { ...inRaft, oneSuffices: true, raftId: 1, leader: 1, managers }
    return groupText(groupObject(status), NOW_MS)
  }
  t.match(textOf(report(1)), /h3 cannot use etcd: wrong password\n[^]*cannot tolerate the loss/)
  t.match(textOf(report(1, locked)), 'cannot accept changes')
  t.notMatch(textOf(report(1, locked)), /cluster recover|demote/)
})

import { edit, type Mistake } from './mistake.ts'

/** Bugs to inject into the dispatcher and the agent. */
export const ASSIGNMENTS: readonly Mistake[] = [
  {
    name: 'a volume has two writers when a lost node returns',
    scenario: 'lost-writer',
    reports: /is written by task/,
    edits: [edit('agent/worker.ts', 'waitsFor: () => this.#obstacleOf(task),', '')],
  },
  {
    name: 'a partitioned node keeps using its exclusive volumes',
    scenario: 'cut-off-writer',
    reports: /is written by task/,
    edits: [
      edit('agent/lease.ts', 'this.#expireIn(LEASE_MS)', 'this.#expireIn(1e6)'),
      edit('agent/lease.ts', 'UNCONFIRMED_LEASE_MS - usedMs', '1e6'),
    ],
  },
  {
    name: 'only the daemon stops the containers whose lease has expired',
    scenario: 'frozen-writer',
    reports: /is written by task/,
    edits: [edit('agent/fencer.ts', 'this.#isWatching = true', '')],
  },
  {
    name: 'a node without a watchdog is considered fenced',
    scenario: 'writer-killed-at-cut-without-watchdog',
    reports: /is written by task/,
    edits: [edit('manager/nodes/dispatcher/fencing.ts', 'description?.hasWatchdog', 'description')],
  },
  {
    name: 'a host without a daemon is considered fenced without a receipt from its watchdog',
    scenario: 'writer-killed-with-watchdog',
    reports: /is written by task/,
    edits: [edit('manager/nodes/dispatcher/fencing.ts', '!status?.unattended', 'status')],
  },
  {
    name: 'an exclusive volume is reassigned while its old node can still write to it',
    scenario: 'cut-off-writer',
    reports: /is written by task/,
    edits: [
      edit('services/data/fencing.ts', 'FENCED_AFTER_MS = 60_000', 'FENCED_AFTER_MS = 1_000'),
    ],
  },
  {
    name: 'an agent is not notified of removed assignments',
    scenario: 'crash-loop',
    reports: /belongs to no task/,
    edits: [
      edit(
        'manager/nodes/dispatcher/map-changes.ts',
        'return { put, removed: removedFrom(before, after) }',
        'return { put, removed: [] }',
      ),
    ],
  },
  {
    name: 'a network table retains removed endpoints',
    scenario: 'scale-down',
    reports: /its table of network .* has \d+ endpoints/,
    edits: [edit('manager/nodes/dispatcher/endpoint-rows.ts', 'gone.concat(added)', 'added')],
  },
  {
    name: 'an old status overwrites a newer one',
    scenario: 'crash-after-start',
    reports: /its observed state fell/,
    edits: [
      edit(
        'manager/nodes/dispatcher/status-queue.ts',
        "if (reported.state < state || reported.state < TaskState.ASSIGNED) return 'stale'",
        '',
      ),
    ],
  },
]

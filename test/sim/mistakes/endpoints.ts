import { edit, type Mistake } from './mistake.ts'

/**
 * Bugs to inject into the orchestrator, dispatcher and agent code that selects endpoints for new
 * connections.
 */
export const ENDPOINTS: readonly Mistake[] = [
  {
    name: 'a withdrawn task is released before any node has acknowledged the withdrawal',
    scenario: 'stuck-kernel',
    reports: /is let go after \d+ ms/,
    edits: [
      edit(
        'services/task/withdrawal.ts',
        'if (senders.length > 0 && nowMs < ackDeadlineMs(task, senders)) return undefined',
        '',
      ),
    ],
  },
  {
    name: 'a busy node gets the same acknowledgement timeout as a disconnected node',
    scenario: 'stuck-kernel',
    reports: /is let go after \d+ ms/,
    edits: [
      edit(
        'services/task/withdrawal.ts',
        'sender.isConnected) ? SLOW_TABLE_LIMIT_MS',
        'sender.isConnected) ? TABLE_LIMIT_MS',
      ),
    ],
  },
  {
    name: 'an endpoint table is treated as applied as soon as it is sent',
    scenario: 'stuck-kernel',
    reports: /sends new connections to task .* which has left/,
    edits: [
      edit(
        'manager/nodes/dispatcher/session.ts',
        'return isApplied && versions',
        'return versions.slice(-1)',
      ),
    ],
  },
  {
    name: 'an agent acknowledges a table before applying it to the kernel',
    scenario: 'stuck-kernel',
    reports: /sends new connections to task .* which has left/,
    edits: [
      edit(
        'agent/tables/revision-marks.ts',
        'mark => mark.local <= local)',
        'mark => mark.local <= local + 1)',
      ),
    ],
  },
  {
    name: 'an agent acknowledges a table before its proxy has it in force',
    scenario: 'slow-proxy',
    reports: /sends new connections to task .* which has left/,
    edits: [edit('agent/tables/table-keeper.ts', 'slowerOf(own, this.#feed.progress())', 'own')],
  },
  {
    name: 'a new task counts as served before every proxy has it',
    scenario: 'update-with-slow-proxy',
    reports: /before every proxy has its replacement/,
    edits: [edit('agent/tables/revision-marks.ts', 'Math.min(a.revision,', 'Math.max(a.revision,')],
  },
  {
    name: 'a restarted agent assumes that its proxy is up to date',
    scenario: 'crash-before-proxy',
    reports: /the proxy of a restarted agent still has it/,
    edits: [
      edit(
        'agent/proxy/feed.ts',
        'this.#proxy.appliedRevision())',
        'this.#proxy.appliedRevision() || 1)',
      ),
    ],
  },
  {
    name: 'an agent reverts to older endpoint tables when it restarts',
    scenario: 'crash-after-withdrawal',
    reports: /sends new connections to task .* which has left/,
    edits: [edit('agent/tables/journal.ts', 'this.#withdrawn = new Set(withdrawn)', '')],
  },
  {
    name: 'an agent keeps its stale endpoint tables after it reconnects',
    scenario: 'crash-after-withdrawal',
    reports: /expected \d+ endpoints|its table of network|sends connections for/,
    edits: [
      edit(
        'agent/tables/tables.ts',
        'if (complete) return',
        'if (complete && before.networks.size === 0) return',
      ),
      edit(
        'agent/tables/tables.ts',
        'for (const table of assignments.networks) networks.set(',
        'for (const table of assignments.networks)\n    if (!networks.has(table.networkId)) networks.set(',
      ),
    ],
  },
  {
    name: 'an endpoint table retains the previous state of a task',
    scenario: 'scale-down',
    reports: /sends (new )?connections/,
    edits: [
      edit(
        'services/net/table-patch.ts',
        '{ ...list.pass(), state: action as EndpointState }',
        'list.pass()',
      ),
    ],
  },
  {
    name: 'a withdrawn task still receives new connections',
    scenario: 'scale-down',
    reports: /sends new connections to task .* which has left/,
    edits: [
      edit(
        'agent/network/plan/balance.ts',
        'if (entry.state === EndpointState.ENDPOINT_READY) addTo',
        'if (entry.state !== EndpointState.ENDPOINT_STARTING) addTo',
      ),
    ],
  },
  {
    name: 'an agent stops a task that must still serve traffic',
    scenario: 'stuck-kernel',
    reports: /is stopped while nodes may still send to it/,
    edits: [
      edit(
        'agent/task/periods.ts',
        'this.#lingersUntilMs ?? (isLeaving ? Infinity : 0)',
        'this.#lingersUntilMs ?? 0',
      ),
    ],
  },
  {
    name: 'an agent misses a drain period that expires between two clock reads',
    scenario: 'mass-removal',
    reports: /after the removal of its service/,
    edits: [
      edit(
        'agent/task/task-manager.ts',
        'return this.#waitFor(lingersMs)',
        'return this.#waitFor(this.#periods.lingersMs(this.#task, this.#condemned !== undefined))',
      ),
      edit(
        'agent/worker.ts',
        "if (phase === 'running' && !isDesired(manager.task)) manager.poke()",
        '',
      ),
    ],
  },
]

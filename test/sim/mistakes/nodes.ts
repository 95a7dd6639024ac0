import { edit, type Mistake } from './mistake.ts'

/**
 * Bugs to inject into the code that handles nodes that cannot start tasks, whose address changes,
 * or that cannot reach the leader.
 */
export const NODES: readonly Mistake[] = [
  {
    name: 'a node is marked ready even though its agent reports problems',
    scenario: 'hanging-engine',
    reports: /hangs, and the node is in state/,
    edits: [
      edit('services/node/node.ts', 'if (problems.length === 0)', 'if (problems.length >= 0)'),
    ],
  },
  {
    name: 'an agent does not report an unresponsive engine',
    scenario: 'hanging-engine',
    reports: /hangs, and the node is in state/,
    edits: [
      edit(
        'agent/readiness.ts',
        'clock.monotonic() - this.#unresponsiveSinceMs < ENGINE_GRACE_MS',
        'true',
      ),
    ],
  },
  {
    name: 'a flapping node is not marked as unstable',
    scenario: 'flapping',
    reports: /a flapping node got a task/,
    edits: [edit('manager/nodes/dispatcher/node-remarks.ts', 'isThird &&', 'false &&')],
  },
  {
    name: 'a relayed probe does not count as a heartbeat',
    scenario: 'cut-from-leader',
    reports: /was lost/,
    edits: [
      edit(
        'manager/nodes/dispatcher/session-handler.ts',
        'if (isCurrent) this.#roster',
        'if (false) this.#roster',
      ),
    ],
  },
  {
    name: 'a follower redirects an agent to a leader that it cannot reach',
    scenario: 'new-leader-unreachable',
    reports: /was lost: did not register/,
    edits: [
      edit('manager/nodes/dispatcher/relay.ts', 'hello.unreachable.includes(leader)', 'false'),
    ],
  },
  {
    name: 'the exit of a relaying manager is taken for the exit of the agent',
    scenario: 'relay-exits',
    reports: /has the status .*"unattended":true/,
    edits: [edit('manager/nodes/dispatcher/fencing.ts', 'contact.isRelayLost &&', 'false &&')],
  },
  {
    name: 'the exit of a relayed agent is taken for the exit of its relay',
    scenario: 'relayed-daemon-exits',
    reports: /has the status .*"fenced":true/,
    edits: [
      edit('manager/nodes/dispatcher/session-registry.ts', '!session.isClosedByAgent', 'true'),
    ],
  },
  {
    name: 'other nodes are not notified when a node address changes',
    scenario: 'changed-address',
    reports: /sends packets for/,
    edits: [
      edit(
        'manager/nodes/dispatcher/tables.ts',
        'before?.description?.dataPathAddress !== after?.description?.dataPathAddress ||',
        '',
      ),
    ],
  },
]

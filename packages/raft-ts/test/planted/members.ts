// Bugs that are deliberately injected into the membership change code.
import { edit, type Mistake } from './mistake.ts'

export const MEMBERS: readonly Mistake[] = [
  {
    name: 'a learner counts toward quorum',
    budget: 120,
    found: 28,
    edits: [
      edit(
        'core/joint.ts',
        'return membership.members.filter(m => !m.learner).map(m => m.id)',
        'return membership.members.map(m => m.id)',
      ),
    ],
  },
  {
    name: 'two membership changes run concurrently',
    budget: 60,
    found: 6,
    edits: [
      edit(
        'core/raft.ts',
        "if (s.role === 'leader' && s.log.applied < s.pendingConfigIndex) return { refused: 'pending' }",
        '',
      ),
      edit(
        'driver/member-changes.ts',
        'log.applied >= pendingConfigIndex',
        'log.applied >= 0 * pendingConfigIndex',
      ),
      edit('driver/member-changes.ts', 'this.#queue = result.catch(() => undefined)', ''),
    ],
  },
  {
    name: 'a joint configuration ignores the outgoing voters',
    budget: 400,
    found: 104,
    edits: [
      edit(
        'core/joint.ts',
        'membership.joint === undefined ? [incoming] : [incoming, membership.joint.outgoing]',
        '[incoming]',
      ),
    ],
  },
  {
    name: 'the incoming voters alone elect a leader in a joint configuration',
    budget: 400,
    found: 104,
    edits: [
      edit(
        'core/election.ts',
        '= countJointVotes(s.electorate,',
        '= countJointVotes(s.electorate.slice(0, 1),',
      ),
    ],
  },
  {
    name: 'the outgoing voters alone elect a leader in a joint configuration',
    budget: 400,
    found: 14,
    edits: [
      edit(
        'core/election.ts',
        '= countJointVotes(s.electorate,',
        '= countJointVotes(s.electorate.slice(-1),',
      ),
    ],
  },
  {
    name: 'the incoming voters alone commit entries in a joint configuration',
    budget: 400,
    found: 292,
    edits: [
      edit(
        'core/replication.ts',
        'jointIndex(s.electorate,',
        'jointIndex(s.electorate.slice(0, 1),',
      ),
    ],
  },
  {
    name: 'the outgoing voters alone commit entries in a joint configuration',
    budget: 400,
    found: 14,
    edits: [
      edit('core/replication.ts', 'jointIndex(s.electorate,', 'jointIndex(s.electorate.slice(-1),'),
    ],
  },
  {
    name: 'a snapshot contains an outdated membership',
    budget: 200,
    found: 43,
    edits: [
      edit(
        'driver/own-snapshots.ts',
        'const meta = { index: log.applied, term, membership }',
        'const meta = { index: log.applied, term, membership: this.#raft.state.snapshot?.membership ?? membership }',
      ),
    ],
  },
]

// Bugs that are deliberately injected into the handling of votes and terms.
import { edit, type Mistake } from './mistake.ts'

export const VOTES: readonly Mistake[] = [
  {
    name: 'the election timer runs while a vote is being written',
    budget: 200,
    found: 58,
    edits: [edit('core/state.ts', 'this.voteWait.writing(number, this.clockMs)', 'void 0')],
  },
  {
    name: 'each report of a broken connection delays the election',
    budget: 100,
    found: 3,
    edits: [edit('driver/leadership.ts', 'if (isKnown && (known.isGone || !isGone)) return', '')],
  },
  {
    name: 'no candidate retries for half an election timeout after a split vote',
    budget: 1000,
    found: 1,
    edits: [edit('core/election.ts', 'if (!preVote) return', 'if (preVote) return')],
  },
  {
    name: 'a vote is sent before it is durable',
    budget: 40,
    found: 6,
    edits: [
      edit(
        'core/state.ts',
        'const dependent = DEPENDENT.has(full.type) ||',
        "const dependent = full.type !== 'voteResponse' && (DEPENDENT.has(full.type)) || full.type !== 'voteResponse' &&",
      ),
    ],
  },
  {
    name: 'a vote is lost on restart',
    budget: 40,
    found: 6,
    edits: [edit('driver/open.ts', ': found.hardState.vote,', ': 0,')],
  },
  {
    name: 'the term decreases on restart',
    budget: 30,
    found: 6,
    edits: [
      edit(
        'driver/open.ts',
        'term: Math.max(found.hardState.term, snapshot?.meta.term ?? 0)',
        'term: Math.max(entries.at(-1)?.term ?? 0, snapshot?.meta.term ?? 0)',
      ),
    ],
  },
  {
    name: 'a member votes for two candidates in one term',
    budget: 20,
    found: 1,
    edits: [
      edit(
        'core/election.ts',
        's.vote === m.from || (s.vote === 0 && s.leader === 0)',
        's.leader === 0',
      ),
    ],
  },
  {
    name: 'a member votes for a longer log with an older last term',
    budget: 80,
    found: 50,
    edits: [
      edit(
        'core/log.ts',
        'lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex)',
        'lastIndex >= this.lastIndex',
      ),
    ],
  },
  {
    name: 'a member votes for a shorter log with the same last term',
    budget: 80,
    found: 45,
    edits: [
      edit(
        'core/log.ts',
        'lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex)',
        'lastTerm >= this.lastTerm',
      ),
    ],
  },
  {
    name: 'pre-vote is skipped',
    budget: 20,
    found: 2,
    edits: [edit('core/raft.ts', "this.state.config.preVote ? 'preVote' : 'vote'", "'vote'")],
  },
  {
    name: 'leader stickiness is disabled',
    budget: 40,
    found: 5,
    edits: [edit('core/step.ts', 'if (request && s.inLease && !m.transfer) return false', '')],
  },
  {
    name: 'a pre-vote is granted despite a healthy leader',
    budget: 120,
    found: 5,
    edits: [
      edit(
        'core/step.ts',
        'if (request && s.inLease && !m.transfer) return false',
        "if (m.type === 'vote' && s.inLease && !m.transfer) return false",
      ),
    ],
  },
]

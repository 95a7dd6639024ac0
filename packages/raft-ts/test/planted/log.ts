// Bugs that are deliberately injected into the code that acknowledges, commits and applies log
// entries.
import { edit, type Mistake } from './mistake.ts'

export const LOG: readonly Mistake[] = [
  {
    name: 'the log retains a buffer that the caller reuses',
    budget: 5,
    found: 2,
    edits: [
      edit(
        'driver/proposals.ts',
        'options.handedOver === true ? given : new Uint8Array(given)',
        'given',
      ),
    ],
  },
  {
    name: 'a follower acknowledges its whole log',
    budget: 100,
    found: 50,
    edits: [
      edit(
        'core/follower.ts',
        's.log.commitTo(Math.min(m.commit, last))\n    answer(s, m.from, last)',
        's.log.commitTo(Math.min(m.commit, last))\n    answer(s, m.from, s.log.lastIndex)',
      ),
    ],
  },
  {
    name: 'an append’s commit index is not capped at the last matching entry',
    budget: 100,
    found: 32,
    edits: [
      edit(
        'core/follower.ts',
        's.log.commitTo(Math.min(m.commit, last))',
        's.log.commitTo(Math.min(m.commit, s.log.lastIndex))',
      ),
    ],
  },
  {
    name: 'an append is acknowledged before it is durable',
    budget: 40,
    found: 4,
    edits: [
      edit(
        'core/state.ts',
        'const dependent = DEPENDENT.has(full.type) ||',
        "const dependent = full.type !== 'appendResponse' && (DEPENDENT.has(full.type)) || full.type !== 'appendResponse' &&",
      ),
    ],
  },
  {
    name: 'a leader counts itself toward quorum before its write is durable',
    budget: 60,
    found: 16,
    edits: [
      edit(
        'core/replication.ts',
        'jointIndex(s.electorate, id => s.progress.get(id)?.match ?? 0)',
        'jointIndex(s.electorate, id => (id === s.id ? s.log.lastIndex : (s.progress.get(id)?.match ?? 0)))',
      ),
    ],
  },
  {
    name: 'an entry from an old term is committed by counting replicas',
    budget: 60,
    found: 5,
    edits: [
      edit(
        'core/replication.ts',
        'if (s.log.termAt(index) !== s.term) return',
        'if (s.log.termAt(index) === undefined) return',
      ),
    ],
  },
  {
    name: 'an entry is applied before it is committed',
    budget: 10,
    found: 1,
    edits: [
      edit(
        'core/log.ts',
        'this.#handedOut < Math.min(this.committed, this.#stable)',
        'this.#handedOut < this.#stable',
      ),
      edit(
        'core/log.ts',
        'const to = Math.min(this.committed, this.#stable)',
        'const to = this.#stable',
      ),
    ],
  },
  {
    name: 'a stale append truncates later entries',
    budget: 80,
    found: 25,
    edits: [
      edit(
        'core/log.ts',
        'e => e.index >= this.firstIndex && this.termAt(e.index) !== e.term',
        'e => e.index > this.committed',
      ),
    ],
  },
  {
    name: 'a heartbeat’s commit index is not capped at the receiver’s match index',
    budget: 60,
    found: 4,
    edits: [
      edit(
        'core/replication.ts',
        'commit: Math.min(p.match, s.log.committed)',
        'commit: s.log.committed',
      ),
    ],
  },
]

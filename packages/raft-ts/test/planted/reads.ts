// Bugs that are deliberately injected into the read path.
import { edit, type Mistake } from './mistake.ts'

export const READS: readonly Mistake[] = [
  {
    name: 'a read is served without contacting a quorum',
    budget: 250,
    found: 72,
    edits: [
      edit(
        'core/replication.ts',
        'if (!s.reads.add(from, context, s.log.committed)) return false\n  answerReads(s, s.reads.take(s.id, s.electorate))\n  if (s.reads.waiting > 0) heartbeat(s)',
        'answerReads(s, [{ from, context, index: s.log.committed }])',
      ),
    ],
  },
  {
    name: 'a lease never expires',
    budget: 1000,
    found: 56,
    edits: [edit('core/replication.ts', 's.lease.holds(s.clockMs, s.leaseMs)', 's.leaseMs > 0')],
  },
  {
    name: 'a new leader serves reads before committing an entry in its term',
    budget: 40,
    found: 3,
    edits: [
      edit(
        'core/replication.ts',
        'if (s.log.termAt(s.log.committed) !== s.term) {',
        'if (s.log.termAt(s.log.committed) === undefined) {',
      ),
    ],
  },
  {
    name: 'a read does not wait until its index is applied',
    budget: 40,
    found: 4,
    edits: [
      edit(
        'driver/reads.ts',
        'if (read.index > index) return true',
        'if (read.index < 0) return true',
      ),
    ],
  },
  {
    name: 'a response to an earlier ReadIndex request serves later reads',
    budget: 80,
    found: 45,
    edits: [
      edit(
        'driver/reads.ts',
        'this.#confirmed.push({ index, readers: read.readers })',
        'this.#confirmed.push({ index, readers: [...read.readers, ...this.#queued.splice(0)] })',
      ),
    ],
  },
]

// Creates the components of a running member and wires them together.
import { RaftLog } from '../core/log.ts'
import { NOBODY } from '../core/membership.ts'
import { type ProposeOutcome, Raft } from '../core/raft.ts'
import type { Settings } from '../settings.ts'
import { Contacts } from './contacts.ts'
import { DiskSpace } from './disk-space.ts'
import { Forwards } from './forwards.ts'
import { Leadership } from './leadership.ts'
import { Loop } from './loop.ts'
import { MemberChanges } from './member-changes.ts'
import type { Opened } from './open.ts'
import { OwnSnapshots } from './own-snapshots.ts'
import { Proposals } from './proposals.ts'
import { Reads } from './reads.ts'
import { Refusals } from './refusals.ts'
import { Reporter, statusOf } from './reporter.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'
import { Turns } from './turns.ts'
import { Writer } from './writer.ts'
import type { RaftStatus } from '../options.ts'

export interface Parts {
  readonly raft: Raft
  readonly loop: Loop
  readonly contacts: Contacts
  readonly leadership: Leadership
  readonly forwards: Forwards
  readonly disk: DiskSpace
  readonly proposals: Proposals
  readonly changes: MemberChanges
  readonly reads: Reads
  readonly refusals: Refusals
  readonly exchange: SnapshotExchange
  readonly snapshots: OwnSnapshots
  readonly writer: Writer
  readonly turns: Turns
  /** Returns the member's current status. */
  readonly status: () => RaftStatus
}

/** @param fatal called with any error that prevents the member from continuing */
export function assemble(
  settings: Settings,
  storage: Opened,
  fatal: (error: unknown) => void,
): Parts {
  const raft = newRaft(settings, storage)
  const loop = new Loop(settings, () => turns.run(), fatal)
  const contacts = new Contacts(settings.id, settings.electionTimeoutMs, () => loop.nowMs)
  const leadership = new Leadership(settings, raft, loop, contacts)
  const refusals = new Refusals(settings)
  const disk = new DiskSpace(settings, loop, leadership)
  const firstContext = Math.floor(settings.random() * 2 ** 40)
  const forwards = new Forwards(firstContext, {
    state: raft.state,
    enabled: settings.forwardProposals,
    maxEntryBytes: settings.maxEntryBytes,
    maxBatchBytes: settings.maxBatchBytes,
    propose: (data, from) => (disk.isLow ? { refused: 'full' } : proposeForOther(raft, data, from)),
    refused: refusal => refusals.note(refusal),
  })
  const proposals = new Proposals(settings, raft, loop, leadership, forwards, disk)
  const changes = new MemberChanges(raft, loop, contacts, leadership, proposals)
  const reads = new Reads(firstContext, 2 * settings.heartbeatMs, c => raft.readIndex(c))
  const exchange = new SnapshotExchange(settings, raft, loop, storage.store, refusals, messages =>
    turns.say(messages),
  )
  const snapshots = new OwnSnapshots(settings, raft, loop, storage, fatal)
  const writer = new Writer(storage, settings.stateMachine, {
    nowMs: () => loop.nowMs,
    afterSending: fn => loop.soon(fn),
    done: ready => turns.written(ready),
    failed: fatal,
  })
  const status = (): RaftStatus => {
    const counts = { pendingProposals: proposals.size, logBytes: storage.wal.diskBytes }
    const now = statusOf(raft.state, contacts, counts)
    if (!loop.isStopped()) return now
    const role = now.role === 'learner' ? 'learner' : 'follower'
    return { ...now, role, leader: undefined, stopped: true }
  }
  const reporter = new Reporter(raft.state, () => settings.onChange?.(status()))
  const parts = { settings, raft, loop, leadership, proposals, reads, exchange, snapshots }
  const turns: Turns = new Turns({ ...parts, writer, reporter })
  return { ...parts, contacts, forwards, disk, changes, refusals, writer, turns, status }
}

/**
 * Appends a forwarded proposal. The commit index is sent to the forwarding member as soon as the
 * entry commits, because its caller is waiting for that member to apply the entry.
 */
function proposeForOther(raft: Raft, data: Uint8Array, from: number): ProposeOutcome {
  const outcome = raft.propose(data)
  if ('index' in outcome) raft.tellCommit(outcome.index, from)
  return outcome
}

function newRaft(settings: Settings, { snapshot, hardState, entries }: Opened): Raft {
  const base = { index: snapshot?.meta.index ?? 0, term: snapshot?.meta.term ?? 0 }
  return new Raft(settings, {
    log: new RaftLog(base, entries, hardState.commit),
    hardState,
    membership: snapshot?.meta.membership ?? NOBODY,
    ...(snapshot && { snapshot: snapshot.meta }),
  })
}

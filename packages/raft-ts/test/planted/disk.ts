// Injected bugs in disk handling: syncs, sync order and free space.
import { edit, type Mistake } from './mistake.ts'

export const DISK: readonly Mistake[] = [
  {
    name: 'a leader with a nearly full disk accepts proposals',
    budget: 200,
    found: 35,
    edits: [
      edit('driver/proposals.ts', 'if (this.#leadership.leads()) this.#disk.mustSuffice()', ''),
    ],
  },
  {
    name: 'a leader with a nearly full disk accepts forwarded proposals',
    budget: 400,
    found: 55,
    edits: [
      edit(
        'driver/parts.ts',
        "disk.isLow ? { refused: 'full' } : proposeForOther",
        'proposeForOther',
      ),
    ],
  },
  {
    name: 'a record is not synced',
    budget: 10,
    found: 1,
    edits: [
      edit(
        'wal/wal.ts',
        'startMs = monotonicMs()\n        await file.sync()',
        'startMs = monotonicMs()',
      ),
    ],
  },
  {
    name: 'a snapshot is renamed before it is synced',
    budget: 40,
    found: 10,
    edits: [
      edit('wal/snapshot-store.ts', 'await file.sync().catch(', 'await Promise.resolve().catch('),
    ],
  },
  {
    name: 'the log is restarted before its snapshot is saved',
    budget: 260,
    found: 141,
    edits: [
      edit('driver/writer.ts', '      await store.save(snapshot)\n', ''),
      edit(
        'driver/writer.ts',
        '    for (const ready of group) if (!this.#dead) this.#calls.done(ready)',
        '    if (snapshot !== undefined) await store.save(snapshot)\n    for (const ready of group) if (!this.#dead) this.#calls.done(ready)',
      ),
    ],
  },
  {
    name: 'a received snapshot does not restart the log',
    budget: 40,
    found: 16,
    edits: [
      edit(
        'driver/writer.ts',
        'restart: snapshot && { index: snapshot.meta.index, term: snapshot.meta.term }',
        'restart: undefined',
      ),
    ],
  },
  {
    name: 'a snapshot’s index is one too low, so an entry is applied twice after a restart',
    budget: 40,
    found: 10,
    edits: [
      edit(
        'driver/own-snapshots.ts',
        'const meta = { index: log.applied, term, membership }',
        'const meta = { index: log.applied - 1, term: log.termAt(log.applied - 1) ?? term, membership }',
      ),
    ],
  },
]

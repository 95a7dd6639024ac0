import type { Edit } from '../bundle.ts'
import { edit } from './mistake.ts'

/**
 * A resource leak that the one-year simulation must detect. A leak violates no invariant, so the
 * fault-injection scenarios cannot detect it.
 */
export interface Leak {
  readonly name: string
  /** The failures that the one-year simulation must report. */
  readonly reports: readonly RegExp[]
  readonly edit: Edit
}

/** year.slow.test.ts injects all of these leaks in one run. Each affects different measurements. */
export const LEAKS: readonly Leak[] = [
  {
    name: 'the revision history limit is ignored',
    reports: [/^revision objects: grew/m, /^revision bytes: grew/m],
    edit: edit('manager/revisions/history.ts', 'Math.max(0, unpinned.length - limit)', '0'),
  },
  {
    name: 'revoked certificates never expire',
    reports: [/^revoked certificates: grew/m, /^cluster bytes: grew/m],
    edit: edit('manager/api/node/node.ts', 'entry.expiresAtMs > nowMs && ', ''),
  },
  {
    name: 'old events are kept in memory',
    reports: [/^events: grew/m],
    edit: edit(
      'manager/state/store/events/ring.ts',
      'this.#events.length >= 2 * this.#max',
      'false',
    ),
  },
  {
    name: 'control loop timers keep running after leadership is lost',
    reports: [/^timers: \d+ left/m],
    edit: edit('manager/controller/reconciler.ts', 'this.#cancelResync?.()', ''),
  },
  {
    name: 'agents keep a file for each removed task',
    reports: [/^agent files: grew/m, /^agent file bytes: \d+ left/m],
    edit: edit(
      'agent/storage.ts',
      'await this.#fs.remove(this.#taskPath(id))',
      "await this.#fs.remove(this.#taskPath(id)); await this.#fs.write('removed/' + id, id)",
    ),
  },
]

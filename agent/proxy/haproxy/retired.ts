// Decides when a server that has left the plan can be deleted. Older versions of HAProxy, including
// 2.6.12, can crash if a request still refers to a deleted server. They check only the server's
// connections, but a request also refers to its server before connecting and after disconnecting.
import type { Clock } from '../../../runtime/clock.ts'
import { BACKEND_ROW, type HaproxyStatRow } from './socket/stats.ts'

/** Longer than all attempts to connect to a server. */
export const DELETE_AFTER_MS = 10_000
/** A very busy backend may always have a request without a connection. */
const DELETE_ANYWAY_AFTER_MS = 30 * 60_000

/** The servers that are in maintenance mode and wait to be deleted, as `backend/server`. */
export class RetiredServers {
  readonly #clock: Clock
  #sinceMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get ids(): ReadonlySet<string> {
    return new Set(this.#sinceMs.keys())
  }

  replace(ids: ReadonlySet<string>): void {
    const nowMs = this.#clock.monotonic()
    this.#sinceMs = new Map([...ids].map(id => [id, this.#sinceMs.get(id) ?? nowMs]))
  }

  deleted(id: string): void {
    this.#sinceMs.delete(id)
  }

  /** Discards the servers that something else has deleted. */
  retain(exists: (backend: string, server: string) => boolean): void {
    for (const id of this.#sinceMs.keys()) {
      const [backend = '', server = ''] = id.split('/')
      if (!exists(backend, server)) this.#sinceMs.delete(id)
    }
  }

  /** Returns the backends with a server that has waited long enough. */
  dueBackends(): readonly string[] {
    const due = [...this.#sinceMs.keys()].filter(id => this.#ageMs(id) >= DELETE_AFTER_MS)
    return [...new Set(due.map(id => id.slice(0, id.indexOf('/'))))]
  }

  /** @param rows the current rows of the due backends */
  deletable(rows: readonly HaproxyStatRow[]): readonly HaproxyStatRow[] {
    return [...Map.groupBy(rows, row => row.backend).values()].flatMap(group => {
      const unconnected = group.reduce(
        (sum, { server, inFlight }) => sum + (server === BACKEND_ROW ? inFlight : -inFlight),
        0,
      )
      const minAgeMs = unconnected > 0 ? DELETE_ANYWAY_AFTER_MS : DELETE_AFTER_MS
      return group.filter(row => row.inFlight === 0 && this.#ageMs(idOf(row)) >= minAgeMs)
    })
  }

  #ageMs(id: string): number {
    return this.#clock.monotonic() - (this.#sinceMs.get(id) ?? Infinity)
  }
}

export const idOf = ({ backend, server }: HaproxyStatRow): string => `${backend}/${server}`

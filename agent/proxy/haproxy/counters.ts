// Accumulates request counters by route and task. HAProxy's own counters belong to backends and
// servers, and are lost when it reloads or deletes a server. The rows of a backend and of its twin
// are tracked separately, because their servers can be deleted at different times.
import type { RequestCounters, RouteCounters, TaskCounters } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { sumCounters } from '../../../services/routes/counters.ts'
import { SurgeTracker } from './error-surge.ts'
import { addOutcomes, type ServerOutcomes, serverOutcomes } from './outcomes.ts'
import { pairOf, plannedName } from './plan/pairs.ts'
import { BACKEND_ROW, COUNTS, type HaproxyStatRow, type ProxyCounts } from './socket/stats.ts'
import type { HaproxyBackend, HaproxyPlan } from './types.ts'

/** A task's counters are reported for this long after its last server has been deleted. */
const DEPARTED_TASK_MS = 10 * 60_000
const MAX_DEPARTED_TASKS_PER_ROUTE = 100

type RecentOutcomes = Pick<TaskCounters, 'failureStreak' | 'idleMs'>

interface Streaks {
  readonly failureStreak: number
  readonly successStreak: number
  readonly atMs: number
}

interface RouteTotals {
  readonly backend: string
  readonly counts: ProxyCounts
  readonly surge: SurgeTracker
  readonly tasks: Map<string, ProxyCounts>
  /** The task of each server, including servers that are waiting to be deleted. */
  readonly servers: Map<string, string>
  /** When each task without a server lost its last server, oldest first. */
  readonly departed: Map<string, number>
}

export class RouteLedger {
  readonly #clock: Clock
  readonly #routes = new Map<string, RouteTotals>()
  /** The latest rows of the current worker, by HAProxy's names of the backend and server. */
  readonly #rows = new Map<string, Map<string, HaproxyStatRow>>()
  /** The latest responses, by the totals that they were added to. */
  readonly #latest = new WeakMap<ProxyCounts, Streaks>()
  /** The backends that have had a ready server ever since their latest sample. */
  readonly #served = new Set<string>()
  #waiting: ReadonlyMap<string, number> = new Map()
  #backends: HaproxyPlan['backends'] = new Map()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this when a new worker has started, whose counters begin at 0. */
  workerChanged(): void {
    this.#rows.clear()
  }

  /**
   * Returns the backends that `backends` gives to a new route. Record their rows before assign(),
   * so that the route does not inherit their counts.
   */
  reassigned(backends: HaproxyPlan['backends']): readonly string[] {
    return [...backends]
      .filter(([name, { routeId }]) => routeId && routeId !== this.#backends.get(name)?.routeId)
      .map(([name]) => name)
  }

  /** Sets the routes and tasks to which future requests are attributed. */
  assign(backends: HaproxyPlan['backends']): void {
    for (const [name, backend] of backends)
      if (backend.routeId !== '' && backend !== this.#backends.get(name)) this.#track(name, backend)
    for (const name of this.#served)
      if (!hasReadyServer(backends.get(name))) this.#served.delete(name)
    for (const [id, route] of this.#routes) {
      if (backends.get(route.backend)?.routeId !== id) this.#routes.delete(id)
    }
    this.#backends = backends
  }

  /** Adds the increase since the previous rows. */
  record(rows: readonly HaproxyStatRow[]): void {
    const atMs = this.#clock.monotonic()
    const outcomes = serverOutcomes(rows, row => this.#previousOf(row))
    this.#recordSurges(outcomes, atMs)
    for (const [totals, own] of Map.groupBy(outcomes, ({ row }) => this.#totalsOf(row))) {
      if (!totals) continue
      const { row, successes, failures, uncounted } = own.reduce(addOutcomes)
      totals.requests += uncounted
      totals.status_5xx += uncounted
      if (row.server === BACKEND_ROW && !this.#hadTasks(plannedName(row.backend))) continue
      if (successes + failures === 0) continue
      const { failureStreak = 0, successStreak = 0 } = this.#latest.get(totals) ?? {}
      this.#latest.set(totals, {
        failureStreak: successes > 0 ? 0 : failureStreak + failures,
        successStreak: failures > 0 ? 0 : successStreak + successes,
        atMs,
      })
    }
    for (const row of rows) {
      const latest = this.#rows.get(row.backend) ?? new Map<string, HaproxyStatRow>()
      const before = this.#previousOf(row)?.counts ?? noCounts()
      const totals = this.#totalsOf(row)
      const counts = noCounts()
      for (const key of COUNTS) {
        counts[key] = Math.max(before[key], row.counts[key])
        if (totals) totals[key] += counts[key] - before[key]
      }
      this.#rows.set(row.backend, latest.set(row.server, { ...row, counts }))
    }
  }

  /** @param waiting the requests in flight that have not entered their backend yet, by backend */
  recordWaiting(waiting: ReadonlyMap<string, number>): void {
    this.#waiting = waiting
  }

  /** @param backend the name in HAProxy */
  serverDeleted(backend: string, server: string): void {
    this.#rows.get(backend)?.delete(server)
    if (this.#rowsOf(plannedName(backend), server).length > 0) return
    const route = this.#routeOf(backend)
    const taskId = route?.servers.get(server)
    if (!route || taskId === undefined) return
    route.servers.delete(server)
    if (![...route.servers.values()].includes(taskId))
      route.departed.set(taskId, this.#clock.monotonic())
    this.#expire(route)
  }

  /** Call this with the servers that were read back, because a reload deletes retired servers. */
  retainServers(exists: (backend: string, server: string) => boolean): void {
    for (const { backend, servers } of this.#routes.values())
      for (const server of servers.keys()) {
        const isPlanned = this.#backends.get(backend)?.servers.has(server)
        if (isPlanned || pairOf(backend).some(name => exists(name, server))) continue
        for (const name of pairOf(backend)) this.serverDeleted(name, server)
      }
  }

  hasSurge(backend: string): boolean {
    return Boolean(this.#routeOf(backend)?.surge.current(this.#clock.monotonic()))
  }

  backendOf(routeId: string): string | undefined {
    return this.#routes.get(routeId)?.backend
  }

  /** @param oldRows the servers of replaced workers, whose requests in flight are added */
  countersOf(routeId: string, oldRows: readonly HaproxyStatRow[] = []): RouteCounters | undefined {
    const route = this.#routes.get(routeId)
    if (!route) return undefined
    this.#expire(route)
    const nowMs = this.#clock.monotonic()
    const byTask = new Map([...route.tasks.keys()].map(id => [id, [] as HaproxyStatRow[]]))
    for (const [server, taskId] of route.servers)
      byTask.get(taskId)?.push(...this.#rowsOf(route.backend, server))
    // A backend's response times cannot be reset, and may include those of its previous route.
    const total = summarize(route.counts, [...byTask.values()].flat())
    // The backend may have had another route in an old worker, but then also other servers.
    const inFlight = oldRows
      .filter(row => plannedName(row.backend) === route.backend && route.servers.has(row.server))
      .concat(this.#rowsOf(route.backend, BACKEND_ROW))
      .reduce((sum, row) => sum + row.inFlight, 0)
    return {
      routeId,
      total: { ...total, inFlight: inFlight + (this.#waiting.get(route.backend) ?? 0) },
      surge: route.surge.current(nowMs),
      ...this.#latestOf(route.counts, nowMs),
      tasks: [...route.tasks].map(([taskId, counts]) => ({
        taskId,
        counters: summarize(counts, byTask.get(taskId) ?? []),
        unavailable: counts.unavailable,
        successStreak: this.#latest.get(counts)?.successStreak ?? 0,
        ...this.#latestOf(counts, nowMs),
      })),
    }
  }

  #recordSurges(outcomes: readonly ServerOutcomes[], atMs: number): void {
    const active = outcomes.filter(
      ({ row, successes, failures }) => row.server !== BACKEND_ROW && successes + failures > 0,
    )
    for (const [backend, own] of Map.groupBy(active, ({ row }) => plannedName(row.backend))) {
      const { successes, failures } = own.reduce(addOutcomes)
      this.#routeOf(backend)?.surge.record({ total: successes + failures, errors: failures }, atMs)
    }
  }

  /** Whether a backend has had a ready server since its previous sample. Call once per sample. */
  #hadTasks(backend: string): boolean {
    const hadTasks = this.#served.has(backend)
    if (hasReadyServer(this.#backends.get(backend))) this.#served.add(backend)
    return hadTasks
  }

  /** Returns a server's latest rows in a planned backend and in its twin. */
  #rowsOf(backend: string, server: string): readonly HaproxyStatRow[] {
    return pairOf(backend).flatMap(name => this.#rows.get(name)?.get(server) ?? [])
  }

  /** Returns undefined if the counters are new or have been reset. */
  #previousOf({ backend, server, attempts }: HaproxyStatRow): HaproxyStatRow | undefined {
    const previous = this.#rows.get(backend)?.get(server)
    return previous && previous.attempts <= attempts ? previous : undefined
  }

  #latestOf(counts: ProxyCounts, nowMs: number): RecentOutcomes | undefined {
    const latest = this.#latest.get(counts)
    return (
      latest && { failureStreak: latest.failureStreak, idleMs: Math.round(nowMs - latest.atMs) }
    )
  }

  #track(name: string, { routeId, servers }: HaproxyBackend): void {
    let route = this.#routes.get(routeId)
    if (route?.backend !== name) {
      const counts = route?.counts ?? noCounts()
      const surge = route?.surge ?? new SurgeTracker()
      route = {
        backend: name,
        counts,
        surge,
        tasks: new Map(),
        servers: new Map(),
        departed: new Map(),
      }
      this.#routes.set(routeId, route)
    }
    for (const [server, { taskId }] of servers) {
      route.servers.set(server, taskId)
      route.departed.delete(taskId)
      if (!route.tasks.has(taskId)) route.tasks.set(taskId, noCounts())
    }
  }

  #routeOf(backend: string): RouteTotals | undefined {
    return this.#routes.get(this.#backends.get(plannedName(backend))?.routeId ?? '')
  }

  #totalsOf({ backend, server }: HaproxyStatRow): ProxyCounts | undefined {
    const route = this.#routeOf(backend)
    if (server === BACKEND_ROW) return route?.counts
    return route?.tasks.get(route.servers.get(server) ?? '')
  }

  #expire({ departed, tasks }: RouteTotals): void {
    const oldestMs = this.#clock.monotonic() - DEPARTED_TASK_MS
    for (const [taskId, sinceMs] of departed) {
      if (sinceMs > oldestMs && departed.size <= MAX_DEPARTED_TASKS_PER_ROUTE) return
      departed.delete(taskId)
      tasks.delete(taskId)
    }
  }
}

function hasReadyServer(backend: HaproxyBackend | undefined): boolean {
  return [...(backend?.servers.values() ?? [])].some(({ isReady }) => isReady)
}

function noCounts(): ProxyCounts {
  return {
    requests: 0,
    status_1xx: 0,
    status_2xx: 0,
    status_3xx: 0,
    status_4xx: 0,
    status_5xx: 0,
    unavailable: 0,
  }
}

function summarize(counts: ProxyCounts, rows: readonly HaproxyStatRow[]): RequestCounters {
  const current = sumCounters(rows.map(row => ({ ...row, ...row.counts })))
  const { unavailable: _unavailable, ...byClass } = counts
  return { ...current, ...byClass }
}

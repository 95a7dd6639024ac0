// Checks the five promises after every step. The oracle imports nothing from the product: it knows
// what the users asked for, and sees what clients, engines and the status commands show.
import { waitFor } from '../../../lab/wait.ts'
import { type App, NODES } from '../plan.ts'
import { type Alert, checkCauses, checkOutages } from './alerts.ts'
import { type ClientOptions, Clients, entrancesOf } from './clients.ts'
import { Containers, isHealthy } from './containers.ts'
import { checkRecords, checkWriters } from './data.ts'
import { type Episode, timeOf, type Violation } from './episode.ts'
import { checkMemberStops, GroupOracle } from './group.ts'
import { checkHealthyWork } from './healthy-work.ts'
import { checkIsolation } from './isolation.ts'
import { checkPush, type Push, type PushReports } from './pushes.ts'
import { canReach, checkRequests } from './requests.ts'
import { checkReports, differencesOf, type Query } from './status.ts'

const SETTLE_TIMEOUT_MS = 90_000
/** How long everything must work before the next step. Reactions to a fault can be delayed. */
const QUIET_MS = { action: 1_500, fault: 5_000 }

export interface Backup {
  readonly id: string
  readonly atMs: number
}

export class Oracle {
  readonly containers: Containers
  readonly clients: Clients
  readonly group = new GroupOracle()
  /** The most acknowledged records that one check has read back, by application. */
  readonly verified = new Map<string, number>()
  /** The number of connections between containers of the same stack. */
  connections = 0
  readonly #apps: () => readonly App[]
  readonly #query: Query
  readonly #backups = new Map<string, readonly Backup[]>()
  readonly #violations: Violation[] = []
  readonly #episodes: Episode[] = []
  readonly #alerts: () => readonly Alert[]
  #judgedAlerts = 0

  /** @param alerts returns the alerts that have arrived since the start of the run */
  constructor(options: ClientOptions, query: Query, alerts: () => readonly Alert[]) {
    this.#alerts = alerts
    this.containers = new Containers(options.nodes)
    this.clients = new Clients(options)
    this.#apps = options.apps
    this.#query = query
  }

  report(...violations: readonly Violation[]): void {
    this.#violations.push(...violations)
  }

  /** Checks that status reports whatever has been failing for the last 30 s. */
  async checkStatus({ fault, fromMs }: Episode): Promise<void> {
    const requests = this.clients.requests.filter(
      each => each.fromMs >= fromMs && (!fault || canReach(fault, each.node, each.node)),
    )
    const observed = { containers: this.containers.all, requests }
    const checks = this.#apps().map(app => checkReports(app, observed, this.#query, Date.now))
    this.report(...(await Promise.all(checks)).flat())
  }

  /** Checks that the backups listed earlier are still listed. @returns them all, newest first */
  async checkBackups(app: App, volume: string): Promise<readonly Backup[]> {
    let listed: readonly Backup[] = []
    // The same backup has a different ID on each node that stores it.
    const missing = (): readonly Backup[] =>
      (this.#backups.get(volume) ?? []).filter(old => !listed.some(({ atMs }) => atMs === old.atMs))
    // A node that has just returned needs time to hand over its backups.
    await waitFor(
      async () => {
        const rows = (await this.#query(`volume backups ${volume}`)) ?? []
        listed = rows.map(row => ({
          id: row['ID'] ?? '',
          atMs: Date.parse(row['CreatedAt'] ?? ''),
        }))
        return missing().length === 0
      },
      SETTLE_TIMEOUT_MS,
      5_000,
    )
    for (const { atMs } of missing()) {
      const evidence = `skein volume backups ${volume} lacks the backup from ${timeOf(atMs)}`
      this.report({ check: 'backup-lost', app, evidence })
    }
    this.#backups.set(volume, listed)
    return listed
  }

  /** Checks what is reported about a commit. Commit statuses and alerts may arrive later. */
  async checkPush(push: Push, read: () => Promise<Omit<PushReports, 'alerts'>>): Promise<void> {
    let violations: readonly Violation[] = []
    const holds = async (): Promise<boolean> => {
      violations = checkPush(push, { ...(await read()), alerts: this.#alerts() })
      return violations.length === 0
    }
    await waitFor(holds, SETTLE_TIMEOUT_MS, 1_000)
    this.report(...violations)
  }

  /** Waits for the applications to settle. @returns the violations since the previous call */
  async judge(episode: Episode): Promise<readonly Violation[]> {
    await this.#settle(episode)
    const [isolation] = await Promise.all([
      checkIsolation(this.#apps(), this.containers.running()),
      this.clients.flush(),
      ...this.#apps().map(app => this.#checkRecords(app, episode)),
    ])
    this.connections += isolation.allowed
    this.report(...isolation.violations)
    this.report(...checkMemberStops(episode, this.containers.all))
    this.report(...this.group.checkData(episode, this.containers.running()))
    this.#episodes.push(episode)
    const alerts = this.#alerts()
    const fresh = alerts.slice(this.#judgedAlerts)
    this.#judgedAlerts = alerts.length
    this.report(...checkCauses(fresh, this.#episodes, this.containers.all))
    for (const app of this.#apps()) {
      const containers = this.containers.all.filter(each => each.app === app.id)
      if (containers.some(({ alive }) => alive.fromMs >= episode.fromMs))
        episode.started.add(app.id)
      const requests = this.clients.requests.filter(
        each => each.app === app.id && each.toMs >= episode.fromMs,
      )
      this.report(
        ...checkWriters(app, episode, containers, Date.now()),
        ...checkHealthyWork(app, episode, containers),
        ...checkRequests(app, episode, requests, containers),
        ...checkOutages(app, requests, alerts),
      )
      const evidence = `the deploy changed ${app.name}, but skein stack history shows no new revision`
      if (episode.unrecorded.has(app.id)) this.report({ check: 'no-revision', app, evidence })
    }
    return this.#violations.splice(0)
  }

  async stop(): Promise<void> {
    this.clients.stop()
    await this.containers.stop()
  }

  async #settle(episode: Episode): Promise<void> {
    let lastProblems: readonly Violation[] = []
    let quietFromMs = Date.now()
    const isQuiet = (): boolean => {
      const problems = this.#apps().flatMap(app => this.#problemOf(app, episode) ?? [])
      problems.push(...this.group.problemsOf(this.containers.running()))
      if (problems.length > 0) [lastProblems, quietFromMs] = [problems, Date.now()]
      return Date.now() - quietFromMs >= QUIET_MS[episode.fault ? 'fault' : 'action']
    }
    if (await waitFor(isQuiet, SETTLE_TIMEOUT_MS, 200)) return
    this.report(...lastProblems)
    await this.checkStatus(episode)
  }

  #problemOf(app: App, { fromMs }: Episode): Violation | undefined {
    const running = this.containers.running(app.id)
    const [difference] = running.flatMap(container => differencesOf(app, container))
    if (difference !== undefined) return { check: 'wrong-version', app, evidence: difference }
    const problem = (evidence: string): Violation => ({ check: 'not-recovered', app, evidence })
    const healthy = running.filter(isHealthy).length
    if (running.length !== app.replicas || healthy !== app.replicas)
      return problem(`${running.length} of ${app.replicas} replicas run; ${healthy} are healthy`)
    for (const node of NODES)
      for (const via of entrancesOf(app)) {
        const last = this.clients.requests.findLast(
          each => each.app === app.id && each.node === node && each.via === via,
        )
        if (!last || last.toMs < fromMs || last.error !== '')
          return problem(`the ${via} on ${node} fails: ${last?.error || 'no response'}`)
      }
    return undefined
  }

  async #checkRecords(app: App, episode: Episode): Promise<void> {
    if (app.storage === 'none') return
    const records = this.clients.recordsOf(app)
    const acknowledged = [...records]
    const stored = (await this.clients.read(app)) ?? new Set()
    const missing = acknowledged.filter(([record]) => !stored.has(record))
    const verified = acknowledged.length - missing.length
    this.verified.set(app.id, Math.max(verified, this.verified.get(app.id) ?? 0))
    if (missing.length === 0) return
    const since = new Date(episode.fromMs).toISOString()
    const events = (await this.#query(`events --no-follow --since ${since}`)) ?? []
    this.report(...checkRecords(app, episode, missing, events))
    for (const [record] of missing) records.delete(record)
  }
}

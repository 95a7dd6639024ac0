// Changes the contents of one HAProxy worker process through the runtime socket.
import { join } from 'node:path'
import type { EndpointEntry } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import { type CertificateOutcome, certificateRemovals, loadCertificates } from './certificates.ts'
import type { RouteLedger } from './counters.ts'
import type { HaproxyDirectory } from './directory.ts'
import { withoutReload } from './layout.ts'
import { declaredBackends, pairOf } from './plan/pairs.ts'
import { idOf, RetiredServers } from './retired.ts'
import { deleteServer } from './socket/commands.ts'
import { HaproxyConnection, type HaproxyConnectionDeps } from './socket/connection.ts'
import { diffContents, type HaproxyContents } from './socket/diff.ts'
import { readBackends, readCertificates, readMaps, readWorkerId } from './socket/read-back.ts'
import { readStats, readWaiting } from './socket/stats.ts'
import { steerCommands } from './steer.ts'
import { CONFIG_FILE, type HaproxyPlan, RUNTIME_SOCKET } from './types.ts'

/** The interval at which HAProxy and its files are compared with the plan. */
export const READ_BACK_MS = 60_000

export interface HaproxyWorkerDeps extends HaproxyConnectionDeps {
  readonly log: Log
  readonly directory: HaproxyDirectory
  readonly ledger: RouteLedger
}

export class HaproxyWorker {
  readonly id: string
  readonly #deps: HaproxyWorkerDeps
  readonly #retired: RetiredServers
  /** Undefined while it is unknown what the worker contains. */
  #contents: HaproxyContents | undefined
  #readBackMs = 0
  #steered: readonly EndpointEntry[] | undefined
  #last: { readonly wanted: HaproxyPlan; readonly applied: HaproxyPlan } | undefined
  #rejected: CertificateOutcome['rejected'] = new Map()

  constructor(deps: HaproxyWorkerDeps, id: string) {
    this.#deps = deps
    this.id = id
    this.#retired = new RetiredServers(deps.clock)
    deps.ledger.workerChanged()
  }

  get rejectedCertificates(): CertificateOutcome['rejected'] {
    return this.#rejected
  }

  /**
   * Applies as much of `wanted` as is possible without a reload.
   * @param loaded a plan with the worker's configuration and its assignment of backends to routes
   * @returns the plan that is now in force
   */
  async apply(wanted: HaproxyPlan, loaded: HaproxyPlan): Promise<HaproxyPlan> {
    const known = this.#deps.clock.monotonic() < this.#readBackMs ? this.#contents : undefined
    if (known && this.#last?.wanted === wanted) return this.#last.applied
    // After a failure, the contents are read back.
    this.#contents = undefined
    const from = known ?? (await this.#readBack(loaded))
    const plan = withoutReload(wanted, { ...loaded, maps: from.maps })
    const isRepair = this.#last?.wanted === wanted
    const applied = await this.#connect(connection =>
      this.#change(connection, from, plan, isRepair),
    )
    this.#contents = { ...applied, backends: declaredBackends(applied) }
    this.#last = { wanted, applied }
    return applied
  }

  /** Only for use before the first apply(), which reads the result back. */
  async steer(endpoints: readonly EndpointEntry[]): Promise<void> {
    if (endpoints === this.#steered) return
    const commands = steerCommands(this.#deps.directory.content(CONFIG_FILE) ?? '', endpoints)
    if (commands.length > 0) await this.#connect(connection => connection.send(commands))
    this.#steered = endpoints
  }

  /** Returns the certificates that the worker serves. */
  async certificates(): Promise<HaproxyPlan['certificates']> {
    const known = this.#last?.applied
    if (known) return known.certificates
    const { directory } = this.#deps
    const listed = await this.#connect(connection => readCertificates(connection, directory))
    return new Map([...listed].filter(([, { pem }]) => pem !== ''))
  }

  /** Deletes the retired servers that are idle. A server with a WebSocket stays until it closes. */
  async deleteRetired(): Promise<void> {
    const backends = this.#retired.dueBackends()
    if (backends.length === 0) return
    const { ledger } = this.#deps
    await this.#connect(async connection => {
      const rows = await readStats(connection, backends)
      ledger.record(rows)
      const idle = this.#retired.deletable(rows).map(row => ({ row, ...deleteServer(idOf(row)) }))
      const responses = await connection.send(idle)
      for (const [at, { row, success }] of idle.entries()) {
        if (!success.test(responses[at] ?? '')) continue
        this.#retired.deleted(idOf(row))
        ledger.serverDeleted(row.backend, row.server)
      }
    })
  }

  /** Updates the ledger for at least the given planned backends, or for all by default. */
  async recordCounters(backends?: readonly string[]): Promise<void> {
    const { ledger } = this.#deps
    const names = backends && this.#contents && namesIn(this.#contents, backends)
    await this.#connect(async connection => {
      ledger.record(await readStats(connection, names))
      ledger.recordWaiting(await readWaiting(connection))
    })
  }

  /** @throws StatusError if another worker has replaced this one */
  assertCurrent(): Promise<void> {
    return this.#connect(async () => undefined)
  }

  async #change(
    connection: HaproxyConnection,
    from: HaproxyContents,
    plan: HaproxyPlan,
    isRepair: boolean,
  ): Promise<HaproxyPlan> {
    const { directory, ledger, log } = this.#deps
    const to = { maps: plan.maps, backends: declaredBackends(plan) }
    const { batches, retired } = diffContents(directory.path, from, to, this.#retired.ids)
    if (isRepair && batches.length > 0)
      log.warn('repairing HAProxy, which differs from the plan', {
        commands: batches.flat().length,
        first: batches[0]?.[0]?.label,
      })
    const before = { loaded: from.certificates, rejected: this.#rejected }
    const outcome = await loadCertificates(connection, directory.path, before, plan.certificates)
    this.#rejected = outcome.rejected
    ledger.record(await readStats(connection, namesIn(from, ledger.reassigned(plan.backends))))
    ledger.assign(plan.backends)
    for (const batch of batches) await connection.run(batch)
    this.#retired.replace(retired)
    await connection.run(certificateRemovals(directory.path, from.certificates, outcome.loaded))
    return { ...plan, certificates: outcome.loaded }
  }

  async #readBack(loaded: HaproxyPlan): Promise<HaproxyContents> {
    const { directory, clock, ledger } = this.#deps
    await directory.scan()
    const contents = await this.#connect(async connection => ({
      maps: await readMaps(connection, directory.path, loaded.maps),
      backends: await readBackends(connection, declaredBackends(loaded)),
      certificates: await readCertificates(connection, directory),
    }))
    this.#readBackMs = clock.monotonic() + READ_BACK_MS
    const exists = (backend: string, server: string): boolean =>
      contents.backends.get(backend)?.servers.has(server) ?? false
    this.#retired.retain(exists)
    ledger.retainServers(exists)
    // The reason for a rejection may have been temporary.
    this.#rejected = new Map()
    return contents
  }

  #connect<T>(work: (connection: HaproxyConnection) => Promise<T>): Promise<T> {
    const path = join(this.#deps.directory.path, RUNTIME_SOCKET)
    return HaproxyConnection.use(this.#deps, path, async connection => {
      if ((await readWorkerId(connection)) === this.id) return work(connection)
      throw new StatusError('Aborted', 'HAProxy was restarted or reloaded during a change')
    })
  }
}

/** Returns the names that planned backends have in a worker. */
function namesIn({ backends }: HaproxyContents, planned: readonly string[]): readonly string[] {
  return planned.flatMap(pairOf).filter(name => backends.has(name))
}

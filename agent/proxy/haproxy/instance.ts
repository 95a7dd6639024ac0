// Keeps HAProxy running with the wanted plan: starts it, reloads it, and restarts it if it hangs.
import { join } from 'node:path'
import type { EndpointEntry } from '../../../proto/index.ts'
import { hasCode, ignoreCodes, messageOf, StatusError } from '../../../runtime/errors.ts'
import type { Fs } from '../../../runtime/fs.ts'
import type { LoopContext } from '../../../runtime/loop.ts'
import type { RequestLog } from '../request-log.ts'
import { SpacedAttempts } from './attempts.ts'
import type { RejectedCertificate } from './certificates.ts'
import { RouteLedger } from './counters.ts'
import { HaproxyDirectory } from './directory.ts'
import { type HaproxyLayout, hasSameConfig } from './layout.ts'
import { fallbackOf } from './plan/certificates.ts'
import { RequestRecorder } from './recorder.ts'
import {
  askWorker,
  awaitWorker,
  findWorker,
  listOldWorkers,
  reloadWorker,
} from './socket/master.ts'
import type { HaproxySockets } from './socket/sockets.ts'
import { CONFIG_FILE, type HaproxyHost, type HaproxyPlan, type HaproxyProcess } from './types.ts'
import { HaproxyWorker } from './worker.ts'
import { type HaproxyStatRow, parseStats } from './socket/stats.ts'
import type { HaproxyConnectionDeps } from './socket/connection.ts'

/** The type mask 4 selects the rows of servers. */
const SHOW_SERVERS = 'show stat -1 4 -1'

/** Each reload leaves a process behind for as long as that process has a WebSocket. */
export const RELOAD_INTERVAL_MS = 2_000
const REPAIR_RELOAD_INTERVAL_MS = 30_000
/** A failed change is first repeated from what is read back. If that fails too, HAProxy reloads. */
const FAILURES_BEFORE_RELOAD = 2
/** HAProxy is restarted if it still does not respond this long after the first failed check. */
export const HUNG_AFTER_MS = 15_000

export interface HaproxyProxyDeps extends LoopContext {
  readonly process: HaproxyProcess
  readonly fs: Fs
  readonly sockets: HaproxySockets
  readonly requests: RequestLog
  /** Called whenever appliedRevision() or condition() changes. */
  changed(): void
}

export type HaproxyStatus =
  | { readonly kind: 'stopped'; readonly reason: string }
  | { readonly kind: 'unresponsive'; readonly reason: string }
  /** HAProxy is running and was left unchanged, because there is no plan yet. */
  | { readonly kind: 'unmanaged' }
  | {
      readonly kind: 'applied'
      readonly plan: HaproxyPlan
      readonly rejected: readonly RejectedCertificate[]
      /** Whether the rest of the plan is waiting for the rate limit on reloads. */
      readonly isReloadPending: boolean
      readonly reloadFailure: string | undefined
    }

export class HaproxyInstance {
  readonly ledger: RouteLedger
  readonly recorder: RequestRecorder
  readonly #deps: HaproxyProxyDeps
  readonly #host: HaproxyHost
  readonly #directory: HaproxyDirectory
  readonly #starts: SpacedAttempts
  readonly #reloads: SpacedAttempts
  /** What the worker has in force or, if there is no worker, what the files contain. */
  #layout: HaproxyLayout | undefined
  #worker: HaproxyWorker | undefined
  #unresponsiveSinceMs: number | undefined
  #reloadedMs = -Infinity
  #failedChanges = 0

  private constructor(deps: HaproxyProxyDeps, host: HaproxyHost) {
    this.#deps = deps
    this.#host = host
    this.#directory = new HaproxyDirectory(deps.fs, host.dir)
    this.#starts = new SpacedAttempts(deps)
    this.#reloads = new SpacedAttempts(deps)
    this.ledger = new RouteLedger(deps.clock)
    this.recorder = new RequestRecorder(deps, host.dir)
  }

  /** Reads the files that a previous agent has left, if any. */
  static async open(deps: HaproxyProxyDeps, host: HaproxyHost): Promise<HaproxyInstance> {
    const instance = new HaproxyInstance(deps, host)
    instance.#layout = await instance.#directory.scan()
    return instance
  }

  get hasFiles(): boolean {
    return this.#directory.content(CONFIG_FILE) !== undefined
  }

  /** A plan with the current assignment of backends to routes. */
  get currentPlan(): HaproxyPlan | undefined {
    return this.#layout?.plan
  }

  async recordCounters(backends?: readonly string[]): Promise<void> {
    await this.#worker?.recordCounters(backends)
  }

  async steer(endpoints: readonly EndpointEntry[]): Promise<void> {
    await this.#worker?.steer(endpoints)
  }

  readOldWorkers(): Promise<readonly HaproxyStatRow[]> {
    return readOldWorkers(this.#deps, this.#host.dir)
  }

  /**
   * @param wanted if undefined, HAProxy is only kept running from its files
   * @throws if HAProxy is running and could not be changed
   */
  async converge(wanted: HaproxyLayout | undefined): Promise<HaproxyStatus> {
    const silence = await this.#locateWorker().then(() => undefined, messageOf)
    if (silence === undefined) this.#unresponsiveSinceMs = undefined
    else if (!(await this.#stopIfHung(wanted))) return { kind: 'unresponsive', reason: silence }
    const reason = this.#worker ? undefined : await this.#start(wanted)
    if (reason !== undefined) return { kind: 'stopped', reason }
    return wanted ? this.#update(wanted) : { kind: 'unmanaged' }
  }

  async #locateWorker(): Promise<void> {
    this.#setWorker(await findWorker(this.#deps, this.#host.dir))
  }

  #setWorker(id: string | undefined): void {
    if (id === this.#worker?.id) return
    const deps = { ...this.#deps, directory: this.#directory, ledger: this.ledger }
    this.#worker = id === undefined ? undefined : new HaproxyWorker(deps, id)
    this.#failedChanges = 0
  }

  /** Stopping HAProxy removes its files, so it is stopped only if they can be written again. */
  async #stopIfHung(wanted: HaproxyLayout | undefined): Promise<boolean> {
    const { clock, log, process } = this.#deps
    this.#unresponsiveSinceMs ??= clock.monotonic()
    if (!wanted || clock.monotonic() - this.#unresponsiveSinceMs < HUNG_AFTER_MS) return false
    log.warn('restarting HAProxy, which has stopped responding')
    await process.stop()
    this.#unresponsiveSinceMs = undefined
    this.#setWorker(undefined)
    return true
  }

  /** @returns the reason if HAProxy did not start */
  async #start(wanted: HaproxyLayout | undefined): Promise<string | undefined> {
    const { process, log } = this.#deps
    const failure = await this.#starts.attempt(wanted ? inputOf(wanted) : '', async () => {
      if (wanted) await this.#prepareStart(wanted)
      await process.start()
      this.#setWorker(await awaitWorker(this.#deps, this.#host.dir))
      log.info('started HAProxy')
    })
    // The files stay current, because something else may start HAProxy.
    if (failure !== undefined && wanted && wanted.plan !== this.#layout?.plan)
      await this.#save(wanted).catch((error: unknown) =>
        log.warn("failed to write HAProxy's files", { error: messageOf(error) }),
      )
    return failure
  }

  /**
   * One broken certificate makes the whole configuration invalid. In that case HAProxy starts
   * with only the fallback, and then accepts or rejects each one through its socket.
   */
  async #prepareStart(wanted: HaproxyLayout): Promise<void> {
    await this.#directory.scan()
    await this.#save(wanted)
    try {
      await this.#check()
    } catch (error) {
      if (wanted.plan.certificates.size === 0) throw error
      const certificates = fallbackOf(wanted.plan.certificates)
      await this.#save({ ...wanted, plan: { ...wanted.plan, certificates } })
      await this.#check()
    }
  }

  async #update(wanted: HaproxyLayout): Promise<HaproxyStatus> {
    // A replaced worker exits with its unread requests, unless it is already being read.
    this.#record(wanted)
    const isBroken = !this.#layout || this.#failedChanges >= FAILURES_BEFORE_RELOAD
    const isOutdated =
      !this.#layout ||
      this.#layout.binaryStamp !== wanted.binaryStamp ||
      !hasSameConfig(this.#layout.plan, wanted.plan)
    const sinceReloadMs = this.#deps.clock.monotonic() - this.#reloadedMs
    const isReloadDue = isOutdated
      ? sinceReloadMs >= RELOAD_INTERVAL_MS
      : isBroken && sinceReloadMs >= REPAIR_RELOAD_INTERVAL_MS
    const reloadFailure = isReloadDue
      ? await this.#reloads.attempt(inputOf(wanted), () => this.#reload(wanted))
      : undefined
    if (!this.#layout || !this.#worker)
      throw new StatusError('Unavailable', reloadFailure ?? 'HAProxy has an unknown configuration')
    if (isReloadDue) this.#record(wanted)
    const plan = await this.#apply(this.#worker, this.#layout, wanted.plan)
    const rejected = [...this.#worker.rejectedCertificates.values()]
    const isReloadPending = isOutdated && !isReloadDue
    return { kind: 'applied', plan, rejected, isReloadPending, reloadFailure }
  }

  #record({ plan }: HaproxyLayout): void {
    if (this.#worker) this.recorder.update(this.#worker.id, plan)
  }

  async #apply(
    worker: HaproxyWorker,
    layout: HaproxyLayout,
    wanted: HaproxyPlan,
  ): Promise<HaproxyPlan> {
    const plan = await worker.apply(wanted, layout.plan).catch((error: unknown) => {
      if (hasCode(error, 'FailedPrecondition')) this.#failedChanges++
      throw error
    })
    this.#failedChanges = 0
    if (!this.#directory.holds(plan)) {
      await this.#save({ ...layout, plan })
      // A worker that started in the meantime may have read the previous files.
      await worker.assertCurrent()
    }
    await worker.deleteRetired()
    return plan
  }

  /** The new worker starts with the old one's certificates, which HAProxy is known to accept. */
  async #reload(wanted: HaproxyLayout): Promise<void> {
    const worker = this.#worker
    if (!worker) return
    await this.#assertPortsFree(wanted.ports)
    const fallback = fallbackOf(wanted.plan.certificates)
    const certificates = new Map([...(await worker.certificates()), ...fallback])
    const plan = { ...wanted.plan, certificates }
    await this.#directory.write(plan)
    await this.#check()
    await worker.recordCounters()
    this.#setWorker(await reloadWorker(this.#deps, this.#host.dir, worker.id))
    this.#reloadedMs = this.#deps.clock.monotonic()
    this.#deps.log.info('reloaded HAProxy')
    await this.#save({ ...wanted, plan })
  }

  /** A reload that cannot bind a port would pause the old worker's ports while it keeps trying. */
  async #assertPortsFree(ports: readonly number[]): Promise<void> {
    const bound = this.#layout?.ports ?? ports
    for (const port of ports.filter(port => !bound.includes(port))) {
      if (await this.#deps.sockets.isPortInUse(port, this.#host.bindAddress))
        throw new StatusError(
          'FailedPrecondition',
          `port ${port} is in use by another program; stop that program, or choose other ports with skein proxy update`,
        )
    }
  }

  #check(): Promise<void> {
    return this.#deps.process.check(join(this.#host.dir, CONFIG_FILE))
  }

  async #save(layout: HaproxyLayout): Promise<void> {
    this.#layout = layout
    await this.#directory.write(layout.plan, layout)
  }
}

/** A failed start or reload is repeated immediately if this value changes. */
const inputOf = ({ binaryStamp, plan }: HaproxyLayout): string => `${binaryStamp}\n${plan.config}`

/**
 * After a reload, the replaced workers finish their requests, which can take hours for WebSockets
 * and streams. The current worker's counters do not include them.
 * Returns the servers that still have requests in flight in a replaced worker.
 */
async function readOldWorkers(
  deps: HaproxyConnectionDeps,
  dir: string,
): Promise<readonly HaproxyStatRow[]> {
  const rows: HaproxyStatRow[] = []
  for (const pid of await listOldWorkers(deps, dir)) {
    // The worker exits as soon as its last request has ended.
    const csv = await askWorker(deps, dir, pid, SHOW_SERVERS).catch(ignoreCodes('Unavailable'))
    rows.push(...parseStats(csv ?? '').filter(({ inFlight }) => inFlight > 0))
  }
  return rows
}

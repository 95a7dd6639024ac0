// Measures the engine's disk, reports disk pressure, and starts collections.
// @see docs/operations/disk.md
import type { Registry } from 'prom-client'
import { RemovalVerdict } from '../../proto/index.ts'
import type { Fs } from '../../runtime/fs.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { type CollectionResult, Collector, type CollectorDeps } from './collector.ts'
import { ImageLedger } from './ledger.ts'
import { collectorMetrics } from './metrics.ts'
import { ImageTracker } from './tracker.ts'
import {
  type DiskSettings,
  type DiskSpace,
  diskPressure,
  freeBytesAt,
  isDiskExhausted,
  isUsedAbove,
} from './watermarks.ts'

const MEASURE_MS = 5_000
/** Interval between updates of the images' last-used times. */
const SURVEY_MS = 600_000
/** Maximum pause after a collection that could not free enough space. */
const MAX_PAUSE_MS = 300_000
const MAX_URGENT_PAUSE_MS = 30_000

const REVISIONS_HINT =
  '; stored revisions need images that no registry has: push the images, or keep fewer revisions with "skein swarm update --revision-limit 5"'

export interface DiskKeeperDeps
  extends LoopContext,
    Pick<CollectorDeps, 'storage' | 'review' | 'hasFinished' | 'archiveLog'> {
  readonly fs: Fs
  readonly registry: Registry
  readonly settings: DiskSettings
  /** The agent's subdirectory of the data directory. */
  readonly stateDir: string
  /** Measures the file systems that contain the engine's data. */
  measure(): Promise<readonly DiskSpace[]>
  /** Called when `pressure` or `isExhausted` has changed. */
  changed(): void
}

export class DiskKeeper {
  readonly tracker: ImageTracker
  readonly #deps: DiskKeeperDeps
  readonly #collector: Collector
  readonly #measuring: Loop
  readonly #collecting: Loop
  #disks: readonly DiskSpace[] = []
  #pressure = ''
  #hint = ''
  /** True if a pull, copy or build has run out of space since the last collection began. */
  #ranOutOfSpace = false
  #pauseMs = 0
  #pausedAtMs = 0
  #surveyedAtMs = -Infinity
  /** The last logged reason why a collection fell short. */
  #shortfall = ''
  #isStopped = false

  constructor(deps: DiskKeeperDeps) {
    this.#deps = deps
    const ledger = new ImageLedger({ ...deps, path: `${deps.stateDir}/images.json` })
    this.tracker = new ImageTracker({ ...deps, ledger, arrived: full => this.#arrived(full) })
    this.#collector = new Collector({ ...deps, ledger, ...collectorMetrics(deps.registry) })
    // Measure in a separate loop, so that a slow removal does not delay reporting disk pressure.
    const measure = async (): Promise<void> => {
      await this.#measure()
      this.#collecting.trigger()
    }
    this.#measuring = new Loop({
      ...deps,
      name: 'measure disk',
      pass: measure,
      tickMs: MEASURE_MS,
    })
    this.#collecting = new Loop({ ...deps, name: 'free disk space', pass: () => this.#pass() })
  }

  /** The value of NodeDescription.disk_pressure. */
  get pressure(): string {
    return this.#pressure && this.#pressure + this.#hint
  }

  /** The value of NodeDescription.disk_exhausted. */
  get isExhausted(): boolean {
    return this.#disks.some(disk => isDiskExhausted(disk, this.#deps.settings))
  }

  /** The engine's file systems, as last measured. */
  get disks(): readonly DiskSpace[] {
    return this.#disks
  }

  start(): void {
    this.#measuring.trigger()
  }

  /** Resolves when any engine call in progress has finished. No further removal begins. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all([this.#measuring.stop(), this.#collecting.stop()])
  }

  #arrived(isOutOfSpace: boolean): void {
    this.#ranOutOfSpace ||= isOutOfSpace
    this.#pauseMs = 0
    this.#measuring.trigger()
  }

  async #measure(): Promise<readonly DiskSpace[]> {
    const { log, settings } = this.#deps
    const disks = await this.#deps.measure()
    const wasExhausted = this.isExhausted
    this.#disks = disks
    const pressure = diskPressure(disks, settings, this.#pressure)
    if (pressure === this.#pressure) {
      if (this.isExhausted !== wasExhausted) this.#deps.changed()
      return disks
    }
    if (pressure === '') log.info('this node has enough disk space for new tasks again')
    else
      log.warn('this node accepts no new tasks unless they are bound to it', { reason: pressure })
    this.#pressure = pressure
    this.#pauseMs = 0
    this.#deps.changed()
    return disks
  }

  async #pass(): Promise<void> {
    const { clock, settings } = this.#deps
    if (clock.monotonic() - this.#surveyedAtMs >= SURVEY_MS) {
      this.#surveyedAtMs = clock.monotonic()
      await this.#collector.survey()
    }
    if (settings.gcHighPercent === 100 || clock.monotonic() - this.#pausedAtMs < this.#pauseMs)
      return
    const disks = this.#disks
    const isHigh = disks.some(disk => isUsedAbove(settings.gcHighPercent, disk, settings))
    if (isHigh || this.#ranOutOfSpace || this.#pressure !== '') await this.#collect(disks)
  }

  async #collect(initial: readonly DiskSpace[]): Promise<void> {
    const { clock, settings } = this.#deps
    const ranOut = this.#ranOutOfSpace
    this.#ranOutOfSpace = false
    // An image can be larger than the space that the watermarks keep free. Its failed pull leaves
    // nothing behind, so double the free space of the fullest disk after each such failure.
    const neededBytes = ranOut ? 2 * Math.min(...initial.map(disk => disk.freeBytes)) : 0
    const hasRoom = (disk: DiskSpace): boolean =>
      disk.freeBytes >= Math.max(neededBytes, freeBytesAt(settings.gcLowPercent, disk, settings))
    const maxPauseMs = this.#pressure === '' ? MAX_PAUSE_MS : MAX_URGENT_PAUSE_MS
    // Set the pause first, so that it also follows a failure and an arrival can cancel it.
    this.#pauseMs = Math.min(Math.max(2 * this.#pauseMs, MEASURE_MS), maxPauseMs)
    this.#pausedAtMs = clock.monotonic()
    const result = await this.#collector.collect({
      isReached: async () =>
        this.#isStopped || ((await this.#measure()).every(hasRoom) && this.#pressure === ''),
      isUrgent: () => ranOut || this.#pressure !== '',
    })
    this.#pausedAtMs = clock.monotonic()
    if (result.isReached) this.#pauseMs = 0
    this.#report(result)
  }

  #report({ isReached, kept, error }: CollectionResult): void {
    const count = (verdict: RemovalVerdict): number =>
      [...kept.values()].filter(each => each === verdict).length
    const reasons = {
      needed_by_tasks: count(RemovalVerdict.REMOVAL_TASK_NEEDS),
      needed_by_revisions: count(RemovalVerdict.REMOVAL_REVISION_NEEDS),
      last_copies: count(RemovalVerdict.REMOVAL_LAST_COPY),
      ...(error !== '' && { error }),
    }
    const shortfall = isReached ? '' : JSON.stringify(reasons)
    if (shortfall !== '' && shortfall !== this.#shortfall)
      this.#deps.log.warn('disk usage is high, and no more images can be removed', reasons)
    this.#shortfall = shortfall
    const before = this.pressure
    this.#hint = !isReached && reasons.needed_by_revisions > 0 ? REVISIONS_HINT : ''
    if (this.pressure !== before) this.#deps.changed()
  }
}

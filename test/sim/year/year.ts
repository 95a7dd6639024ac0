// Simulates a year of ordinary cluster use. Each day has a few seconds of activity, and the idle
// time is skipped (see docs/design/simulation.md).
import { messageOf } from '../../../runtime/errors.ts'
import { World } from '../cluster.ts'
import { serviceOf } from '../episode.ts'
import type { Host } from '../host.ts'
import { supervised } from '../run.ts'
import * as apps from './applications.ts'
import { amountsOf, growth, leftovers, namesOf, range } from './growth.ts'
import { type Inventory, takeInventory } from './inventory.ts'
import { joinWorker, removeWorker, restartDaemon, transferLeadership } from './maintenance.ts'
import { Operator } from './operator.ts'

const DAYS = 365
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/**
 * After idle time is skipped, the time allowed for overdue timers to fire before the nightly job is
 * due.
 */
const WAKE_MS = 1_500
const SNAPSHOT_ENTRIES = 500
/**
 * The range of days on which the early samples are taken. All bounded histories are full by the
 * start of this period.
 */
const EARLY = { from: 150, to: 220 }
const LATE = { from: 295, to: DAYS }
/**
 * Managers are restarted and replaced only before this day. After that the leader does not change,
 * so any leak in its process accumulates between the early and late samples.
 */
const STABLE_FROM = 140
const FIRST_TEMPORARY_HOST = 10

export interface YearReport {
  /**
   * Descriptions of the measurements that grew or did not return to their baseline. Empty if the
   * run passed.
   */
  readonly faults: readonly string[]
  /** A table of all measurements, as lines of text. */
  readonly table: readonly string[]
  readonly counts: Readonly<Record<string, number>>
}

/** @throws Error if an invariant is violated, a call fails or the cluster does not converge */
export function runYear(seed: number, trace?: (line: string) => void): Promise<YearReport> {
  const world = new World({
    seed: seed * 10,
    traits: { clocksTick: false, isHeavy: false },
    snapshotEntries: SNAPSHOT_ENTRIES,
    ...(trace && { trace }),
  })
  world.calm = true
  const year = new Year(world)
  return supervised(world, () =>
    year.run().catch((error: unknown) => {
      throw new Error(`day ${year.day}: ${messageOf(error)}`, { cause: error })
    }),
  )
}

class Year {
  day = 0
  readonly #world: World
  readonly #user: Operator
  readonly #weekly = new Map<number, Inventory>()
  #temporary: Host | undefined
  #skippedMs = 0

  constructor(world: World) {
    this.#world = world
    this.#user = new Operator(world)
  }

  async run(): Promise<YearReport> {
    const [world, user] = [this.#world, this.#user]
    await world.boot()
    // The first published port creates the ingress network, which is permanent.
    await this.#install()
    const empty = await this.#emptied()
    await this.#install()
    const startMs = world.timeline.monotonic()
    this.#skippedMs = 0
    let stableTerms = 0
    for (this.day = 1; this.day <= DAYS; this.day++) {
      if (this.day === STABLE_FROM) stableTerms = world.invariants.terms
      await this.#wake()
      if (this.day % 7 === 0) this.#weekly.set(this.day, await takeInventory(user))
      await world.run(WAKE_MS / 2)
      await this.#work()
      await user.settle()
    }
    const nightlyRuns = serviceOf(world, 'nightly')?.jobStatus?.iteration ?? 0
    if (this.#temporary) await removeWorker(user, this.#temporary, true)
    const emptied = await this.#emptied()
    const virtualMs = world.timeline.monotonic() - startMs
    const [early, late] = [this.#samples(EARLY), this.#samples(LATE)]
    return {
      faults: [...growth(early, late), ...leftovers(empty, emptied)],
      table: table({ empty: [empty], early, late, emptied: [emptied] }),
      counts: {
        'virtual days': Math.floor(virtualMs / DAY_MS),
        'simulated seconds': Math.round((virtualMs - this.#skippedMs) / 1000),
        calls: user.calls,
        tasks: world.invariants.stats.tasks,
        'nightly runs': nightlyRuns,
        versions: world.history.length,
        terms: world.invariants.terms,
        'late terms': world.invariants.terms - stableTerms,
        timers: world.timeline.fired,
      },
    }
  }

  async #work(): Promise<void> {
    const [user, day] = [this.#user, this.day]
    const week = Math.floor(day / 7)
    switch (day % 7) {
      case 0:
        this.#temporary = await joinWorker(user, FIRST_TEMPORARY_HOST + week)
        break
      case 1:
        await apps.scaleUpAndDown(user)
        break
      case 2:
        await apps.oneOffJob(user, day)
        break
      case 3:
        if (this.#temporary) await removeWorker(user, this.#temporary, week % 2 === 0)
        this.#temporary = undefined
        break
      case 4:
        apps.crashContainer(user, week % 2 === 0 ? 'db' : 'web')
        break
      case 5:
        await this.#disrupt(week)
        break
    }
    await apps.standaloneContainer(user, day)
    if (day % 7 === 6 || day % 7 === 2) await apps.previewStack(user, day)
    if ((day % 7) % 2 === 1) await apps.deployStack(user, 'shop', day)
    if (day % 7 !== 6) await apps.release(user, day)
  }

  /** Performs the given week's disruptive maintenance. Host n4 is never restarted. */
  async #disrupt(week: number): Promise<void> {
    const [world, user] = [this.#world, this.#user]
    const crash = week % 2 === 1
    await restartDaemon(user, world.hosts[4] as Host, crash)
    if (this.day >= STABLE_FROM) return
    if (week % 4 === 3) await transferLeadership(user)
    else await restartDaemon(user, world.hosts[week % 3] as Host, crash)
  }

  /** Advances the clock to just before the next nightly run. */
  async #wake(): Promise<void> {
    const { timeline } = this.#world
    const dueMs = apps.NIGHTLY_HOUR * HOUR_MS - WAKE_MS - WAKE_MS / 4
    const skipMs = DAY_MS - ((timeline.now() - dueMs) % DAY_MS)
    timeline.skip(skipMs)
    this.#skippedMs += skipMs
    await this.#world.run(WAKE_MS)
  }

  async #install(): Promise<void> {
    await apps.install(this.#user)
    await this.#user.settle()
  }

  /**
   * Removes all applications, waits overnight for delayed cleanups to run, and then measures the
   * remaining state.
   */
  async #emptied(): Promise<Inventory> {
    await apps.uninstall(this.#user)
    await this.#user.settle()
    await this.#wake()
    await this.#wake()
    return takeInventory(this.#user)
  }

  #samples({ from, to }: typeof EARLY): readonly Inventory[] {
    return [...this.#weekly].flatMap(([day, sample]) => (day >= from && day <= to ? [sample] : []))
  }
}

function table(columns: Readonly<Record<string, readonly Inventory[]>>): string[] {
  const samples = Object.values(columns)
  const line = (name: string, cells: readonly string[]): string =>
    name.padEnd(32) + cells.map(cell => cell.padStart(18)).join('')
  const used = namesOf(samples.flat()).filter(name => amountsOf(samples.flat(), name).some(Boolean))
  return [
    line('', Object.keys(columns)),
    ...used.map(name =>
      line(
        name,
        samples.map(column => range(amountsOf(column, name))),
      ),
    ),
  ]
}

import { DESCRIPTORS, KINDS } from '../../services/kinds/descriptors.ts'
import { filterInSlices } from '../../runtime/pace.ts'
import type { LoopDeps, LeaderLoop } from './loop.ts'
import type { LoopWriter, WriteWork } from './writer.ts'
import { CLOCK_TOLERANCE_MS, clampFutureTimes } from './past-times.ts'
import { Reconciler } from './reconciler.ts'
import type { WriteSubject } from './rejection.ts'
import type { Kind, Tx } from '../state/store/types.ts'

/** How often the leader checks whether the clock has been set back. */
const PERIOD_MS = 10_000
/**
 * After this many check intervals, all objects are checked even if the local clock has not been set
 * back, because some timestamps come from other hosts.
 */
const FULL_PERIODS = 30

const TIMED_KINDS = KINDS.filter(kind => DESCRIPTORS[kind].hasTimers)

/**
 * Ensures that stored timestamps are not ahead of the leader's clock. Control loops compute their
 * deadlines from stored timestamps. If the clock were set back by a year, or a manager whose clock
 * is a year behind became leader, the loops would otherwise wait for a year.
 */
export function timekeeper(deps: LoopDeps): LeaderLoop {
  const { store, clock, log, corrections } = deps
  /**
   * The largest offset between the wall clock and the monotonic clock that has been observed since
   * the last full check. Undefined until this leader has run its first check.
   */
  let highestMs: number | undefined
  let periods = 0
  const offsetMs = (): number => clock.now() - clock.monotonic()

  const work: WriteWork<WriteSubject, void> = {
    subject: subject => subject,
    change: (tx, { kind, id }) => correct(tx, kind, id, clock.now()),
  }

  const pass = async (writer: LoopWriter): Promise<undefined> => {
    const nowMs = clock.now()
    const isFirst = highestMs === undefined
    // Unless the clock has been set back, the timestamps that this leader stored cannot be in the
    // future.
    const isClockSteady = highestMs !== undefined && offsetMs() > highestMs - CLOCK_TOLERANCE_MS
    if (isClockSteady && ++periods % FULL_PERIODS !== 0) return
    highestMs = offsetMs()
    const early: WriteSubject[] = []
    for (const kind of TIMED_KINDS) {
      const objects = store.view(tx => tx.list(kind))
      const found = await filterInSlices(
        clock,
        objects,
        one => clampFutureTimes(one, nowMs) !== one,
      )
      for (const { id } of found) early.push({ kind, id })
    }
    await writer.all(early, work)
    if (early.length === 0 && (isClockSteady || isFirst)) return
    log.warn(
      "the clock was set back or a previous leader's clock was ahead; adjusted stored timestamps",
      {
        objects: early.length,
      },
    )
    corrections.notify()
  }

  const loop = new Reconciler(deps, {
    name: 'timekeeper',
    notice: () => {
      if (highestMs !== undefined) highestMs = Math.max(highestMs, offsetMs())
      return false
    },
    pass,
    resyncMs: PERIOD_MS,
  })
  return {
    name: loop.name,
    start() {
      // Another leader may have stored timestamps since this manager was last the leader.
      highestMs = undefined
      loop.start()
    },
    stop: () => loop.stop(),
  }
}

function correct<K extends Kind>(tx: Tx, kind: K, id: string, nowMs: number): void {
  const object = tx.get(kind, id)
  if (!object) return
  const corrected = clampFutureTimes(object, nowMs)
  if (corrected !== object) tx.update(kind, corrected)
}

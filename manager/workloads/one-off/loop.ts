// Removes the jobs of one-off commands whose client is gone, and old jobs of detached commands.
import type { Service } from '../../../proto/index.ts'
import type { LeaderLoop, LoopDeps } from '../../loops/loop.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { WriteWork } from '../../loops/writer.ts'
import { deleteService } from '../../state/delete-service.ts'

export const CLIENT_LIMIT_MS = 60_000
/** How long the result of a detached command stays available. */
export const RESULT_KEPT_MS = 24 * 3_600_000

export interface OneOffCleaner extends LeaderLoop {
  /** Notes that the client of the job is still there. */
  renew(id: string): void
}

export function oneOffCleaner(deps: LoopDeps): OneOffCleaner {
  const { clock } = deps
  /**
   * When each job's client last called, by job ID, on the monotonic clock. This is not stored, so a
   * new leader gives every client the full time again.
   */
  const seenAtMs = new Map<string, number>()

  const note = (service: Service | undefined): boolean => {
    if (!service?.oneOff) return false
    if (!seenAtMs.has(service.id)) seenAtMs.set(service.id, clock.monotonic())
    return true
  }

  const remainingMs = ({ id, oneOff, runs }: Service): number => {
    if (!oneOff?.detached) return (seenAtMs.get(id) ?? 0) + CLIENT_LIMIT_MS - clock.monotonic()
    return (runs?.ended.at(-1)?.endedAtMs ?? Infinity) + RESULT_KEPT_MS - clock.now()
  }

  const work: WriteWork<string, number> = {
    subject: id => ({ kind: 'service', id }),
    change: (tx, id) => {
      const job = tx.get('service', id)
      const leftMs = job ? remainingMs(job) : Infinity
      if (!job) seenAtMs.delete(id)
      if (leftMs > 0) return leftMs
      deleteService(tx, id)
      return Infinity
    },
  }

  const loop = new Reconciler(deps, {
    name: 'one-offs',
    notice: change => change.kind === 'service' && note(change.after ?? change.before),
    scan: tx => tx.list('service').forEach(note),
    pass: async writer => {
      let dueInMs = Infinity
      for await (const done of writer.write([...seenAtMs.keys()], work))
        for (const { value } of done) dueInMs = Math.min(dueInMs, value)
      return dueInMs < Infinity ? clock.now() + dueInMs : undefined
    },
  })
  return {
    name: loop.name,
    start: () => {
      seenAtMs.clear()
      loop.start()
    },
    stop: () => loop.stop(),
    renew: id => {
      if (seenAtMs.has(id)) seenAtMs.set(id, clock.monotonic())
    },
  }
}

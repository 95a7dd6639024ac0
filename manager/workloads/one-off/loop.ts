// Removes the jobs of one-off commands whose client is gone, and old jobs of detached commands.
import type { Service } from '../../../proto/index.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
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

  const remainingMs = ({ id, oneOff, runs }: Service): number => {
    if (oneOff?.detached)
      return (runs?.ended.at(-1)?.endedAtMs ?? Infinity) + RESULT_KEPT_MS - clock.now()
    return seenAtMs.getOrInsert(id, clock.monotonic()) + CLIENT_LIMIT_MS - clock.monotonic()
  }

  const loop = new ObjectController(deps, {
    name: 'one-offs',
    kind: 'service',
    select: ({ oneOff }) => Boolean(oneOff),
    decide(tx, job, nowMs) {
      const leftMs = remainingMs(job)
      if (leftMs > 0) return { dueMs: nowMs + leftMs }
      deleteService(tx, job.id)
      return {}
    },
    forget: id => seenAtMs.delete(id),
  })
  return Object.assign(loop, {
    renew(id: string) {
      if (seenAtMs.has(id)) seenAtMs.set(id, clock.monotonic())
    },
  })
}

import { nextRunMs } from '../../../services/schedule/ticks.ts'
import type { LeaderLoop, LoopDeps } from '../../loops/loop.ts'
import type { WriteWork } from '../../loops/writer.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import { decideTicks } from './decide.ts'

/** Delay before retrying a write that the store rejected. */
const RETRY_MS = 1_000

/** Starts job runs according to their schedules. */
export function scheduleReconciler(deps: LoopDeps): LeaderLoop {
  const { store, clock } = deps
  /** The time at which each scheduled job is next due, by service ID. */
  const due = new Map<string, number>()

  const updateDueTime = (id: string): void => {
    const service = store.view(tx => tx.get('service', id))
    const atMs = service && nextRunMs(service)
    if (atMs === undefined) due.delete(id)
    else due.set(id, atMs)
  }

  const work: WriteWork<string, void> = {
    subject: id => ({ kind: 'service', id }),
    change: (tx, id) => {
      const service = tx.get('service', id)
      const next = service && decideTicks(service, clock.now())
      if (next !== service && next) tx.update('service', next)
    },
  }

  return new Reconciler(deps, {
    name: 'schedules',
    notice: change => {
      if (change.kind !== 'service') return false
      const { before, after } = change
      if (!before?.spec?.schedule && !after?.spec?.schedule) return false
      if (before?.spec?.schedule === after?.spec?.schedule && before?.runs === after?.runs)
        return false
      // Mark the job as due, so that the next iteration of the loop checks it.
      due.set((after ?? before)?.id ?? '', 0)
      return true
    },
    reset: () => {
      for (const { id, spec } of store.view(tx => tx.list('service')))
        if (spec?.schedule) due.set(id, 0)
    },
    pass: async writer => {
      const nowMs = clock.now()
      const ids = [...due].filter(([, atMs]) => atMs <= nowMs).map(([id]) => id)
      // Set a retry time, which only remains in effect if the store rejects the write.
      for (const id of ids) due.set(id, nowMs + RETRY_MS)
      for await (const done of writer.write(ids, work))
        for (const { item } of done) updateDueTime(item)
      return due.size === 0 ? undefined : Math.min(...due.values())
    },
  })
}

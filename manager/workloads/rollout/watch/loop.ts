import type { Service } from '../../../../proto/index.ts'
import { detach } from '../../../../runtime/detach.ts'
import { isPaused } from '../../../../services/release/update.ts'
import type { LeaderLoop, LoopDeps } from '../../../controller/loop.ts'
import { Reconciler } from '../../../controller/reconciler.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { RevisionObserver, type WatchEvidence } from './observer.ts'

const PAUSE_MS = 1_500

interface WatchedRevision {
  /** Identifies the attempt, so that evidence is never stored for a later one. */
  readonly startedAtMs: number
  readonly observer: RevisionObserver
  /** Monotonic. Infinite while the nodes are being queried. */
  dueAtMs: number
  evidence: WatchEvidence
}

/**
 * Stores evidence about new revisions in `Service.watch`, for the orchestrator to judge.
 * @see docs/design/fallback.md#when-a-revision-fails
 */
export function revisionWatch(deps: LoopDeps & AgentStreamDeps): LeaderLoop {
  const { store, clock, log } = deps
  const watched = new Map<string, WatchedRevision>()

  /** Returns whether a watch has begun. */
  const note = (service: Service): boolean => {
    const { id, watch, stopped } = service
    if (!watch || stopped || isPaused(service)) watched.delete(id)
    else if (watched.get(id)?.startedAtMs !== watch.startedAtMs) {
      const observer = new RevisionObserver(deps, service)
      watched.set(id, { startedAtMs: watch.startedAtMs, observer, dueAtMs: 0, evidence: {} })
      return true
    }
    return false
  }

  const observe = async (id: string, revision: WatchedRevision): Promise<void> => {
    const service = store.view(tx => tx.get('service', id))
    if (!service?.watch) return void watched.delete(id)
    revision.dueAtMs = Infinity
    try {
      revision.evidence = await revision.observer.observe(service, service.watch)
    } finally {
      revision.dueAtMs = clock.monotonic() + PAUSE_MS
      loop.trigger()
    }
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const found = [...watched].filter(([, { evidence }]) => Object.keys(evidence).length > 0)
    await writer.all(found, {
      subject: ([id]) => ({ kind: 'service', id }),
      change: (tx, [id, { startedAtMs, evidence }]) => {
        const service = tx.get('service', id)
        if (service?.watch?.startedAtMs === startedAtMs && !isPaused(service))
          tx.update('service', { ...service, watch: { ...service.watch, ...evidence } })
      },
    })
    for (const [, revision] of found) revision.evidence = {}
    let dueInMs = Infinity
    for (const [id, revision] of watched) {
      const leftMs = revision.dueAtMs - clock.monotonic()
      if (leftMs > 0) dueInMs = Math.min(dueInMs, leftMs)
      else detach(log, 'revision watch', observe(id, revision))
    }
    return dueInMs < Infinity ? clock.now() + Math.ceil(dueInMs) : undefined
  }

  const loop = new Reconciler(deps, {
    name: 'revision-watch',
    notice: change => change.kind === 'service' && change.after !== undefined && note(change.after),
    scan: tx => tx.list('service').forEach(note),
    pass,
  })
  return loop
}

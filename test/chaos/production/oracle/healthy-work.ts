// Healthy work is left alone: Skein does not stop a healthy container, unless the user asked for
// it, its replacement has taken over, or a fence requires it.
import type { App } from '../plan.ts'
import {
  type Container,
  covers,
  disruptionOf,
  type Episode,
  isPoweredOff,
  timeOf,
  type Violation,
} from './episode.ts'

/** A node with a failover policy fences itself after 30 s without managers. */
const FENCE_MS = 25_000

export function checkHealthyWork(
  app: App,
  episode: Episode,
  containers: readonly Container[],
): readonly Violation[] {
  if (episode.changed.has(app.id)) return []
  return containers.flatMap(container => {
    const { alive, healthy, name, node } = container
    const stoppedMs = healthy.at(-1)?.toMs
    if (stoppedMs === undefined || stoppedMs < episode.fromMs || alive.toMs === Infinity) return []
    if (episode.killed.has(container) || episode.drained === node) return []
    const fault = disruptionOf(episode)
    if (fault && isPoweredOff(fault, node) && alive.fromMs < fault.revertedMs) return []
    const mayFence = fault?.kind !== 'memory-leak' && app.protection === 'failover'
    if (fault && mayFence && fault.toMs - fault.fromMs >= FENCE_MS) return []
    // Without a health check, a replacement counts from the moment that it runs.
    const others = containers.filter(
      other =>
        other !== container &&
        (app.hasHealthCheck ? other.healthy : [other.alive]).some(period =>
          covers(period, alive.toMs, alive.toMs),
        ),
    )
    const isReplaced = others.some(other => other.alive.fromMs > episode.fromMs)
    if (episode.unlabelled === node && episode.step?.app === app.id && isReplaced) return []
    if (fault && (isReplaced || others.length >= app.replicas)) return []
    const evidence = `${name} on ${node} was healthy until it was stopped at ${timeOf(stoppedMs)}`
    return [{ check: 'container-stopped', app, evidence } as const]
  })
}

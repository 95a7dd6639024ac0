import { clusterMetricsText } from './cluster-gauges.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Problem } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** How long the rendered metrics are cached for subsequent scrapes. */
const CACHE_MS = 1_000

/** The rendered metrics, as encoded chunks. */
type Text = Promise<readonly Uint8Array[]>

interface MetricsSource {
  readonly store: Store
  problems(): Promise<readonly Problem[]>
}

interface CachedMetrics {
  readonly store: Store
  readonly text: Text
  /**
   * When the cache entry expires, on the monotonic clock. Set to Infinity while the metrics are
   * being rendered.
   */
  untilMs: number
}

/**
 * Creates a provider of cluster-wide metrics, which are read from this node's manager. The provider
 * returns undefined while the node has none.
 */
export function clusterMetrics(
  manager: () => MetricsSource | undefined,
  clock: Clock,
): () => Text | undefined {
  let last: CachedMetrics | undefined
  return () => {
    const present = manager()
    if (!present) return undefined
    if (last?.store === present.store && clock.monotonic() < last.untilMs) return last.text
    const { store } = present
    const text = present.problems().then(problems => clusterMetricsText(store, clock, problems))
    const entry: CachedMetrics = { store, text, untilMs: Infinity }
    last = entry
    const end = (): void => {
      entry.untilMs = clock.monotonic() + CACHE_MS
    }
    text.then(end, end)
    return text
  }
}

// Scrapes metrics from the daemons in a test lab.
import type { Host } from '../lab/lab.ts'

/**
 * Environment variables for daemons whose event loop delay is measured precisely (see
 * loop-watch.mjs).
 */
export const CLOSELY_WATCHED = {
  NODE_OPTIONS: `--import=${new URL('./loop-watch.mjs', import.meta.url).href}`,
}
/** The perf_hooks sampling interval. Each delay that perf_hooks reports includes this interval. */
const RESOLUTION_MS = 10

/**
 * Samples keyed by name and labels as they appear in the Prometheus text format, e.g.
 * `up{job="a"}`.
 */
export type Samples = ReadonlyMap<string, number>

/** @throws Error if the host's daemon does not respond */
export async function scrape(host: Host): Promise<Samples> {
  const url = 'http://127.0.0.1:9477/metrics'
  const { code, stdout } = await host.exec(['curl', '-sS', '-m', '30', url])
  if (code !== 0) throw new Error(`${host.name} does not answer at ${url}`)
  const samples = stdout.split('\n').filter(line => line !== '' && !line.startsWith('#'))
  return new Map(
    samples.map(line => {
      const end = line.lastIndexOf(' ')
      return [line.slice(0, end), Number(line.slice(end + 1))]
    }),
  )
}

/**
 * Returns the longest event loop delay since the previous scrape, for a daemon started with
 * CLOSELY_WATCHED.
 */
export function loopBlockMs(samples: Samples): number {
  return (samples.get('nodejs_eventloop_lag_max_seconds') ?? 0) * 1000 - RESOLUTION_MS
}

/** Returns the longest event loop delay of any daemon since that daemon was last scraped. */
export async function longestBlockMs(hosts: readonly Host[]): Promise<number> {
  const all = await Promise.all(hosts.map(scrape))
  return Math.max(...all.map(loopBlockMs))
}

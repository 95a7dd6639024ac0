import { collectDefaultMetrics, type Registry } from 'prom-client'
import { VERSION } from '../version.ts'
import { instruments } from '../../runtime/instruments.ts'

/**
 * Default prom-client gauges that are named like counters. promtool rejects these names, and other
 * gauges provide the same values.
 */
const MISNAMED = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
]

/**
 * Sampling interval for event loop lag, in ms. Each sample wakes the process, so with prom-client's
 * default of 10 ms the daemon would never be idle.
 */
const LAG_SAMPLE_MS = 500

/** Registers the process metrics: the Node.js defaults and the build information. */
export function processMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: LAG_SAMPLE_MS })
  for (const name of MISNAMED) registry.removeSingleMetric(name)
  const help = 'Build information of this process; the value is always 1'
  const build = instruments(registry).gauge('skein_build_info', help, ['version', 'node_version'])
  build.set({ version: VERSION, node_version: process.version }, 1)
}

// Samples a daemon that is no longer under load. Abandoned requests take a while to time out and
// objects take a while to be removed, so sampling is repeated until the result stops changing.
import { setTimeout as sleep } from 'node:timers/promises'
import { GATEWAY_IDLE_MS } from '../../../manager/allocator/gateways.ts'
import { until } from '../../support/cluster.ts'
import type { Daemon } from '../bed/testbed.ts'
import { baselineChecks } from './baseline.ts'
import { scrape, total } from './metrics.ts'
import { hasRetiredServers } from './proxy-objects.ts'
import { type Sample, takeSample } from './sample.ts'

const PAUSE_MS = 4_000
const SETTLE_LIMIT_MS = 60_000

/**
 * Returns the first sample that equals the previous one, or the last sample taken before the
 * timeout.
 */
export async function takeBaseline(
  daemon: Daemon,
  onError: (error: Error) => void,
): Promise<Sample> {
  await untilExpired(daemon).catch(onError)
  const endMs = performance.now() + SETTLE_LIMIT_MS
  let previous = await takeSample(daemon)
  for (;;) {
    await sleep(PAUSE_MS)
    const sample = await takeSample(daemon)
    const changes = [...differences(previous, sample), ...differences(sample, previous)]
    if (changes.length === 0 || performance.now() > endMs) return sample
    previous = sample
  }
}

/**
 * Returns the first sample in which resource usage has returned to the baseline, or the last sample
 * taken before the timeout.
 */
export async function takeFinalSample(daemon: Daemon, baseline: Sample): Promise<Sample> {
  // Ignore a timeout here, because the comparison reports any network that remains.
  await untilExpired(daemon).catch(() => undefined)
  const endMs = performance.now() + SETTLE_LIMIT_MS
  for (;;) {
    await sleep(PAUSE_MS)
    const sample = await takeSample(daemon)
    if (differences(baseline, sample).length === 0 || performance.now() > endMs) return sample
  }
}

const differences = (before: Sample, after: Sample): readonly string[] =>
  baselineChecks(before, after).flatMap(({ problems }) => problems)

/**
 * Waits until only the base service's network and the ingress network remain. A node keeps
 * networks, proxy servers and its records of seeded volumes for a while after their last use.
 */
async function untilExpired(daemon: Daemon): Promise<void> {
  await until(
    async () => {
      const { gauges } = await scrape(daemon)
      const seeds = total(gauges, 'skein_resource_in_use', '"volume_seeds"')
      const networks = total(gauges, 'skein_overlay_networks')
      if (seeds === 0 && networks === 2 && !(await hasRetiredServers(daemon))) return true
      return sleep(2_000, false)
    },
    GATEWAY_IDLE_MS / 2,
    () => `${daemon.host.name} still has an unused overlay network, proxy server or volume seed`,
  )
}

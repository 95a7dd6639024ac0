// Takes samples of daemons that are no longer used. Timeouts of abandoned requests and the removal
// of objects take a while, so a sample is repeated until it stops changing.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Daemon } from '../bed/testbed.ts'
import { type Check, baselineChecks } from './baseline.ts'
import { type Sample, takeSample } from './sample.ts'

const PAUSE_MS = 3_000
const SETTLE_LIMIT_MS = 75_000

const hasPassed = (checks: readonly Check[]): boolean =>
  checks.every(({ problems }) => problems.length === 0)

/** The first samples that equal the previous ones on all daemons, or the last within the limit. */
export async function takeBaseline(
  daemons: readonly Daemon[],
  log: (line: string) => void,
): Promise<readonly Sample[]> {
  const endMs = performance.now() + SETTLE_LIMIT_MS
  let previous: readonly Sample[] = []
  for (;;) {
    await sleep(PAUSE_MS)
    const samples = await Promise.all(daemons.map(takeSample))
    const changes = samples.flatMap((sample, at) => {
      const before = previous[at]
      if (!before) return ['first sample']
      const checks = [...baselineChecks(before, sample), ...baselineChecks(sample, before)]
      return checks.flatMap(({ name, problems }) => problems.map(each => `${name}: ${each}`))
    })
    if (changes.length === 0) return samples
    if (performance.now() > endMs) {
      log(`the baseline is still changing: ${changes.join('; ')}`)
      return samples
    }
    previous = samples
  }
}

/** The first sample that is back at the baseline, or the last within the limit. */
export async function takeFinalSample(daemon: Daemon, baseline: Sample): Promise<Sample> {
  const endMs = performance.now() + SETTLE_LIMIT_MS
  for (;;) {
    await sleep(PAUSE_MS)
    const sample = await takeSample(daemon)
    if (hasPassed(baselineChecks(baseline, sample)) || performance.now() > endMs) return sample
  }
}

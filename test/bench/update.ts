// Compares Skein's rolling updates with Docker Swarm's. Both use the same engines and update one
// task of a Compose service at a time, in alternating rounds.
import type { Lab } from '../lab/lab.ts'
import { dockerSwarm } from './docker-swarm.ts'
import { countRunning, secondsToStart, secondsUntil } from './engine.ts'
import type { Benchmark } from './report.ts'
import { skein } from './skein.ts'
import { onLab, type System, VERSION_LABEL } from './system.ts'
import { costVsPeer, MARGIN } from './targets.ts'

interface MeasuredUpdate {
  readonly size: number
  readonly order: 'stop-first' | 'start-first'
  /** The recorded ratio of Skein's time to Swarm's. */
  readonly ratio: number
}

const HEADLINE: MeasuredUpdate = { size: 30, order: 'stop-first', ratio: 0.17 }
const UPDATES: readonly MeasuredUpdate[] = [
  { size: 6, order: 'stop-first', ratio: 0.18 },
  { size: 6, order: 'start-first', ratio: 0.35 },
  HEADLINE,
]
const LIMIT_S = 600

/**
 * Measures the time from the update request until all running containers of the service have the
 * new version.
 */
export const updateBenchmark: Benchmark = async ({ rounds, only, log }) => {
  if (only !== undefined && only !== 'headline')
    throw new Error(`--only ${only}: expected headline`)
  const updates = only === undefined ? UPDATES : [HEADLINE]
  const measured = updates.map(({ size, order, ratio }) => ({
    what: `${size} tasks updated, ${order}`,
    skein: [] as number[],
    peer: [] as number[],
    target: costVsPeer(ratio, MARGIN.inTurns),
  }))
  for (let round = 1; round <= rounds; round++) {
    for (const system of [dockerSwarm(), skein()]) {
      log(`round ${round} of ${rounds}: ${system.name}`)
      const seconds = await onLab(lab => measure(system, lab, updates, log), log)
      for (const [at, row] of measured.entries())
        row[system.name === 'Skein' ? 'skein' : 'peer'].push(seconds[at] ?? Number.NaN)
    }
  }
  return measured.map(row => ({ ...row, unit: 's' as const }))
}

async function measure(
  system: System,
  lab: Lab,
  updates: readonly MeasuredUpdate[],
  log: (line: string) => void,
): Promise<readonly number[]> {
  await system.up(lab)
  const found: number[] = []
  for (const [at, { size, order }] of updates.entries()) {
    const name = await system.deploy(`update-${at}`, { update_config: { order } })
    const all = (): Promise<number> => countRunning(lab.hosts, system.label(name))
    const wanted = { count: size, label: system.label(name), limitS: LIMIT_S }
    await secondsToStart(lab.hosts, wanted, () => system.scale(name, size))
    const startMs = performance.now()
    const updated = { ...wanted, label: `${VERSION_LABEL}=next` }
    await secondsToStart(lab.hosts, updated, () => system.update(name, 'next'))
    await secondsUntil('the last old task', LIMIT_S, async () => (await all()) === size)
    found.push((performance.now() - startMs) / 1000)
    log(`  ${size} tasks updated, ${order}: ${found.at(-1)?.toFixed(2)}`)
    if (at === updates.length - 1) break
    await system.remove(name)
    await secondsUntil('removal', LIMIT_S, async () => (await all()) === 0)
  }
  return found
}

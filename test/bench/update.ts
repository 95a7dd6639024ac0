// Compares Skein's rolling updates with Docker Swarm's. Both use the same engines and update one
// task of a Compose service at a time, in alternating rounds.
import type { Lab } from '../lab/lab.ts'
import { besideCommit } from './checkout.ts'
import { dockerSwarm } from './docker-swarm.ts'
import { countRunning, secondsToReplace, secondsToStart, secondsUntil } from './engine.ts'
import type { Benchmark, Row, Target } from './report.ts'
import { skein } from './skein.ts'
import { onLab, type System, VERSION_LABEL } from './system.ts'
import { costVsPeer } from './targets.ts'

interface MeasuredUpdate {
  readonly size: number
  readonly order: 'stop-first' | 'start-first'
  /** The recorded ratio of Skein's time to that of an engine that replaces as many containers. */
  readonly ratio: number
}

/** The seconds for each update, in each round. */
type Rounds = (readonly number[])[]

const HEADLINE: MeasuredUpdate = { size: 30, order: 'stop-first', ratio: 2.34 }
const UPDATES: readonly MeasuredUpdate[] = [
  { size: 6, order: 'stop-first', ratio: 2.46 },
  { size: 6, order: 'start-first', ratio: 1.45 },
  HEADLINE,
]
const LIMIT_S = 600
const REPLACEMENTS = 10

/**
 * Measures the time from the update request until all running containers of the service have the
 * new version. Most of Swarm's time is fixed waits, so the ratio to it depends on the machine's
 * speed. The check therefore also compares with the engine's own time.
 */
export const updateBenchmark: Benchmark = async ({ rounds, only, against, log }) => {
  if (only !== undefined && only !== 'headline')
    throw new Error(`--only ${only}: expected headline`)
  const updates = only === undefined ? UPDATES : [HEADLINE]
  const [own, peer, engine]: [Rounds, Rounds, Rounds] = [[], [], []]
  for (let round = 1; round <= rounds; round++) {
    log(`round ${round} of ${rounds}`)
    if (against !== undefined) {
      const seconds = await besideCommit(against, log, ({ launcher, lab: name, log }) =>
        onLab(lab => measure(skein(launcher), lab, updates, log), log, 3, { name }),
      )
      own.push(seconds[0])
      peer.push(seconds[1])
      continue
    }
    peer.push(await onLab(lab => measure(dockerSwarm(), lab, updates, log), log))
    await onLab(async lab => {
      own.push(await measure(skein(), lab, updates, log))
      const each = await secondsToReplace(lab.host('h1'), REPLACEMENTS)
      engine.push(updates.map(({ size }) => size * each))
    }, log)
  }
  return updates.flatMap(({ size, order, ratio }, at) => {
    const of = (all: Rounds): number[] => all.map(seconds => seconds[at] ?? Number.NaN)
    const row = (what: string, other: Rounds, target?: Target): Row => ({
      what,
      unit: 's',
      skein: of(own),
      peer: of(other),
      ...(target && { target }),
    })
    const what = `${size} tasks updated, ${order}`
    if (against !== undefined) return row(what, peer)
    return [
      row(what, peer, costVsPeer(1, 1)),
      row('  beside the engine alone', engine, costVsPeer(ratio)),
    ]
  })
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
    log(`  ${system.name}: ${size} tasks updated, ${order}: ${found.at(-1)?.toFixed(2)}`)
    if (at === updates.length - 1) break
    await system.remove(name)
    await secondsUntil('removal', LIMIT_S, async () => (await all()) === 0)
  }
  return found
}

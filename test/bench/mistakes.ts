// Measures the outage that ordinary mistakes in a Compose file cause in Skein and in Docker Swarm,
// both with default settings. Each case is a stack, and the cases overlap in one cluster.
import { setTimeout as sleep } from 'node:timers/promises'
import pLimit from 'p-limit'
import { ensurePackages } from '../lab/install.ts'
import type { Lab } from '../lab/lab.ts'
import { attempt } from './mistakes/attempt.ts'
import { CASES, CONFIG_DIR, type MistakeCase, SHAPES } from './mistakes/cases.ts'
import { pushImages } from './mistakes/images.ts'
import {
  describeOutcome,
  meetsTarget,
  MISTAKE_TARGETS,
  type MistakeOutcome,
  targetOf,
} from './mistakes/outcome.ts'
import { skeinPlatform, swarmPlatform } from './mistakes/platforms.ts'
import type { Benchmark, Row } from './report.ts'
import { onLab } from './system.ts'
import { atMost } from './targets.ts'

const PLATFORMS = { skein: skeinPlatform, swarm: swarmPlatform }
const SYSTEMS = ['skein', 'swarm'] as const
/** The time between the starts of two cases. */
const STAGGER_MS = 6_000
const CONCURRENT_CASES = 20

type SystemName = (typeof SYSTEMS)[number]
type Round = ReadonlyMap<MistakeCase, MistakeOutcome>
type Rounds = Readonly<Record<SystemName, Round[]>>

export const mistakesBenchmark: Benchmark = async ({ rounds, only, log }) => {
  const { systems, cases } = select(only?.split(',') ?? [])
  await ensurePackages(['docker-registry'], log)
  const measured: Rounds = { skein: [], swarm: [] }
  for (let round = 1; round <= rounds; round++)
    for (const system of systems) {
      log(`round ${round} of ${rounds}: ${cases.length} cases on ${system}`)
      measured[system].push(await onLab(lab => measure(lab, system, cases, log), log))
    }
  return [...cases.map(each => caseRow(each, measured)), ...targetRows(cases, measured)]
}

/** @param names systems, shapes, mistakes or cases. All of a kind run if none of it is listed. */
function select(names: readonly string[]): { systems: SystemName[]; cases: MistakeCase[] } {
  const mistakes = [...new Set(CASES.map(({ mistake }) => mistake.name))]
  const shapes = Object.keys(SHAPES)
  const valid = [...SYSTEMS, ...shapes, ...mistakes]
  const stacks = CASES.map(({ stack }) => stack)
  const unknown = names.find(name => !valid.includes(name) && !stacks.includes(name))
  if (unknown !== undefined)
    throw new Error(`--only ${unknown}: expected a list of ${valid.join(', ')} or MISTAKE-SHAPE`)
  const has = (kind: readonly string[], name: string): boolean =>
    names.includes(name) || !kind.some(other => names.includes(other))
  return {
    systems: SYSTEMS.filter(system => has(SYSTEMS, system)),
    cases: CASES.filter(
      each =>
        has(stacks, each.stack) && has(shapes, each.shape) && has(mistakes, each.mistake.name),
    ),
  }
}

async function measure(
  lab: Lab,
  system: SystemName,
  cases: readonly MistakeCase[],
  log: (line: string) => void,
): Promise<Round> {
  const repository = await pushImages(lab)
  for (const host of lab.hosts) host.disk.write(`${CONFIG_DIR}/settings`, 'WORKERS=1\n')
  const platform = await PLATFORMS[system](lab, repository)
  const round = new Map<MistakeCase, MistakeOutcome>()
  const limit = pLimit(CONCURRENT_CASES)
  await Promise.all(
    cases.map(async (each, at) => {
      await sleep(at * STAGGER_MS)
      const outcome = await limit(attempt, platform, each, repository).catch((error: Error) =>
        log(`  ${each.stack}: ${error.message}`),
      )
      if (!outcome) return
      round.set(each, outcome)
      log(`  ${each.stack}: ${outcome.outageSeconds} s, ${describeOutcome(outcome)}`)
      if (system === 'skein' && !meetsTarget(each, outcome))
        log(`missed: ${targetOf(each)}\n${outcome.evidence}`.replaceAll(/^/gm, '    '))
    }),
  )
  await platform.stop()
  if (round.size < cases.length)
    throw new Error(`${cases.length - round.size} cases could not be measured on ${system}`)
  return round
}

function caseRow(each: MistakeCase, measured: Rounds): Row {
  const outcomes = (system: SystemName): readonly MistakeOutcome[] =>
    measured[system].flatMap(round => round.get(each) ?? [])
  const notes = [
    ...outcomes('skein').map(
      one => `${targetOf(each)} ${meetsTarget(each, one) ? '✓' : '✗'} ${describeOutcome(one)}`,
    ),
    ...outcomes('swarm').map(one => `Swarm: ${describeOutcome(one)}`),
  ]
  return {
    what: `${each.mistake.name}, ${each.shape}`,
    unit: 's of outage',
    skein: outcomes('skein').map(({ outageSeconds }) => outageSeconds),
    peer: outcomes('swarm').map(({ outageSeconds }) => outageSeconds),
    note: notes.join('; '),
  }
}

/** Counts the misses of all rounds together, so that a median cannot hide one. */
function targetRows(cases: readonly MistakeCase[], measured: Rounds): readonly Row[] {
  return [...new Set(cases.map(targetOf))].map(target => {
    const misses = (rounds: readonly Round[]): readonly number[] => {
      const all = rounds.flatMap(round => [...round]).filter(([each]) => targetOf(each) === target)
      return all.length > 0 ? [all.filter(([, one]) => !MISTAKE_TARGETS[target](one)).length] : []
    }
    const [skein, peer] = [misses(measured.skein), misses(measured.swarm)]
    return { what: `missed "${target}"`, unit: 'times', skein, peer, target: atMost(0) }
  })
}

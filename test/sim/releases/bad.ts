// Every kind of bad release, which four consecutive seeds try on every shape of site. Managers that
// never undo anything would pass good.ts, but not this.
import { UpdateOrder } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import type { World } from '../cluster.ts'
import type { Scenario } from '../scenarios/stage.ts'
import { type Program, Programs } from './programs.ts'
import { releaseOf, runScripts, SHAPES, Site, type SiteConfig } from './site.ts'
import { Visitors } from './visitors.ts'

const SOUND: Program = { startMs: 1_000, warmUpMs: 0, errorShare: 0 }
const crashing = (afterMs: number): Program => ({ ...SOUND, crash: { afterMs, times: Infinity } })

interface Defect {
  readonly program: Program
  readonly detectedInMs: number
}

const DEFECTS: readonly Defect[] = [
  { program: crashing(0), detectedInMs: 15_000 },
  { program: crashing(20_000), detectedInMs: 60_000 },
  { program: { ...SOUND, errorShare: 1 }, detectedInMs: 30_000 },
]
const RETURN_MS = 30_000

export const BAD_RELEASES: Scenario = {
  traits: { isMeasured: true },
  async play({ world }) {
    const programs = new Programs(world)
    const visitors = new Visitors(world, programs)
    const add = (shape: SiteConfig['shape'], onFailure: SiteConfig['onFailure']): Site => {
      const isDeclared = world.chance(0.5)
      const database = { isDeclared, reaction: 'retry', delayMs: 0, program: SOUND } as const
      const site = new Site(world, programs, {
        name: `site${visitors.rates.size}`,
        shape,
        onFailure,
        order: world.pick([UpdateOrder.START_FIRST, UpdateOrder.STOP_FIRST]),
        database: world.chance(0.5) ? database : undefined,
      })
      visitors.rates.set(site.route, 2)
      return site
    }
    const shapeAt = (at: number) => SHAPES[(world.seed + at) % SHAPES.length] ?? 'one replica'
    const explicit = add(world.pick(SHAPES), world.pick(['rollback', 'atomic']))
    const scripts = [
      ...DEFECTS.map((defect, at) => returns(world, add(shapeAt(at), 'pause'), defect)),
      returns(world, explicit, world.pick(DEFECTS)),
      staysOnData(world, add('volume', 'pause'), world.pick(DEFECTS)),
      staysAfterWatch(world, add('one replica', 'rollback')),
    ]
    await runScripts(world, scripts)
    programs.stopFailing()
    return { 'bad releases': scripts.length }
  },
}

async function install(world: World, site: Site): Promise<string> {
  const release = await site.deploy(SOUND)
  await site.until('it is installed', () => site.isServedBy(release))
  await sleep(world.timeline, 15_000)
  return release
}

async function returns(world: World, site: Site, defect: Defect): Promise<void> {
  const { shape, onFailure } = site.config
  const working = await install(world, site)
  const changesImage = shape !== 'volume' || onFailure !== 'pause'
  const bad = await site.deploy(defect.program, { changesImage })
  await site.until('a bad release fails', () => site.hasFailed(bad), defect.detectedInMs)
  await site.until('the working revision serves', () => site.isServedBy(working), RETURN_MS)
}

async function staysOnData(world: World, site: Site, defect: Defect): Promise<void> {
  await install(world, site)
  const bad = await site.deploy(defect.program)
  await site.until('a bad release fails', () => site.hasFailed(bad), defect.detectedInMs)
  await sleep(world.timeline, RETURN_MS)
  if (site.tasks().some(task => releaseOf(task) !== bad))
    throw new Error(`old code returns to migrated data: ${site.describe()}`)
}

async function staysAfterWatch(world: World, site: Site): Promise<void> {
  await install(world, site)
  const release = await site.deploy(SOUND)
  await site.until('the release serves', () => site.isServedBy(release))
  await sleep(world.timeline, 70_000)
  for (let round = 0; round < 2; round++) {
    for (const { id } of site.tasks()) for (const { engine } of world.hosts) engine.exit(id, 1)
    await sleep(world.timeline, 8_000)
  }
  if (site.hasFailed(release)) throw new Error(`undone after the watch: ${site.describe()}`)
}

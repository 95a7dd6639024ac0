// Good releases of many sites at the same time, under faults. None of them may be undone.
import { UpdateOrder } from '../../../proto/index.ts'
import { MONITOR_MS } from '../../../services/spec/default-monitor.ts'
import type { World } from '../cluster.ts'
import type { Scenario } from '../scenarios/stage.ts'
import { Outages } from './outages.ts'
import { type Program, Programs } from './programs.ts'
import { runScripts, SHAPES, Site, type SiteConfig, type SiteDatabase } from './site.ts'
import { Visitors } from './visitors.ts'

const SITES = 10
export const RELEASES_PER_SEED = 20

export const GOOD_RELEASES: Scenario = {
  traits: { isMeasured: true },
  async play(stage) {
    const { world } = stage
    const programs = new Programs(world)
    const visitors = new Visitors(world, programs)
    const outages = new Outages(stage)
    const stats = { releases: 0, 'watched releases': 0 }
    const undone: string[] = []

    const install = async (site: Site): Promise<void> => {
      visitors.rates.set(site.route, world.pick([0.05, 0.5, 4]))
      const first = await site.deploy({ startMs: 0, warmUpMs: 0, errorShare: 0 })
      await site.until('it is installed', () => site.isServedBy(first))
    }
    const keepReleasing = async (site: Site): Promise<void> => {
      while (stats.releases < RELEASES_PER_SEED) {
        stats.releases += 1
        const release = await site.deploy(drawProgram(world), { changesImage: world.chance(0.8) })
        if (site.service.watch) stats['watched releases'] += 1
        if (world.chance(0.4))
          outages.restartDatabase(site, world.below(world.pick([10, 60]) * 1_000))
        const hasWorked = (): boolean => site.isIdle() && site.isServedBy(release)
        await site.until(`${release} has worked`, () => site.hasFailed(release) || hasWorked())
        if (site.hasFailed(release)) return void undone.push(`${release} of ${site.describe()}`)
      }
      outages.stopIn(60_000)
    }

    const sites = Array.from(
      { length: SITES },
      (_, i) => new Site(world, programs, drawSite(world, i)),
    )
    await runScripts(world, sites.map(install))
    await world.run(15_000)
    outages.start()
    await runScripts(world, sites.map(keepReleasing))
    if (undone.length > 0)
      throw new Error(`${undone.length} good releases were undone:\n${undone.join('\n')}`)
    outages.stopIn(0)
    programs.stopFailing()
    return { ...stats, ...programs.stats, ...visitors.stats, ...outages.stats }
  },
}

function drawSite(world: World, index: number): SiteConfig {
  const database: SiteDatabase = {
    // Only a declared dependency excuses more than one outage, or one of over a minute.
    isDeclared: true,
    reaction: world.pick(['exit', 'exit', 'fail health check', 'retry', 'retry']),
    delayMs: world.pick([0, 1_000, 5_000]),
    program: { startMs: world.pick([0, 8_000]), warmUpMs: world.pick([0, 4_000]), errorShare: 0 },
  }
  return {
    name: `site${index}`,
    shape: world.pick([...SHAPES, 'one replica', 'three replicas']),
    onFailure: world.pick(['pause', 'pause', 'rollback', 'atomic']),
    order: world.pick([UpdateOrder.START_FIRST, UpdateOrder.STOP_FIRST]),
    database: world.chance(0.8) ? database : undefined,
  }
}

function drawProgram(world: World): Program {
  const startMs = world.below(world.pick([1_000, 1_000, 10_000, 45_000]))
  const afterMs = startMs + MONITOR_MS + 2_000 + world.below(45_000)
  return {
    startMs,
    warmUpMs: world.chance(0.4) ? world.below(12_000) : 0,
    errorShare: world.pick([0, 0, 0.01, 0.05]),
    crash: world.chance(0.25) ? { afterMs, times: 1 } : undefined,
  }
}

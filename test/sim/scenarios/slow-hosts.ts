// Scenarios in which disks, links or CPUs stay slow. The cluster must keep making progress, and
// slowness alone must not cost it a node, a database or a release.
import { NodeState, UpdateOrder } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'
import { runningReplicas } from '../promises/observer.ts'
import { Programs } from '../releases/programs.ts'
import { runScripts, SHAPES, Site } from '../releases/site.ts'
import { EXCLUSIVE_SERVICE, mountsOf } from '../volumes.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

const FLUSH_MS = 2_000
const ROUND_TRIP_MS = 300
/** A starved process runs for an instant between pauses of up to this length. */
const PAUSE_MS = 600
/** Long enough for a lease to expire. */
const PHASE_MS = 40_000
const LOOK_MS = 100

/** @returns a function that ends the slowness */
type Slowness = (world: World) => () => void

const slowDisks: Slowness = world => {
  const hosts = world.chance(0.7) ? world.hosts : world.hosts.filter(() => world.chance(0.6))
  for (const host of hosts) host.flushMs = FLUSH_MS
  return () => {
    for (const host of hosts) host.flushMs = 0
  }
}

const slowLinks: Slowness = ({ network }) => {
  network.roundTripMs = ROUND_TRIP_MS
  return () => {
    network.roundTripMs = 0
  }
}

const starvedCpus: Slowness = world => {
  let isOver = false
  const pause = (host: Host): void => {
    if (isOver) return
    const ms = world.below(PAUSE_MS)
    host.life?.stall(ms)
    world.timeline.after(ms + 20, () => pause(host))
  }
  world.hosts.forEach(pause)
  return () => {
    isOver = true
  }
}

/** Fails the run if a node is declared down or the database stops. */
function watchHealthyWork(world: World, databaseId: string): void {
  for (const { id, status } of world.invariants.nodes.values())
    if (status?.state === NodeState.DOWN)
      world.fail(`healthy node ${id} was declared down: ${status.message}`)
  if (!runningReplicas(world).some(({ task }) => task.id === databaseId))
    world.fail('a healthy database was stopped')
  world.timeline.after(LOOK_MS, () => watchHealthyWork(world, databaseId))
}

async function release(world: World, site: Site): Promise<void> {
  const name = await site.deploy({ startMs: world.below(5_000), warmUpMs: 0, errorShare: 0 })
  const hasWorked = (): boolean => site.isIdle() && site.isServedBy(name)
  await site.until(`${name} has worked`, () => site.hasFailed(name) || hasWorked())
  if (site.hasFailed(name)) throw new Error(`a good release was undone: ${site.describe()}`)
}

async function endure(stage: Stage, kinds: readonly Slowness[]): Promise<void> {
  const { world, nemesis } = stage
  const programs = new Programs(world)
  const env = [programs.register({ startMs: 0, warmUpMs: 0, errorShare: 0 })]
  const container = { env, mounts: mountsOf(EXCLUSIVE_SERVICE, 'replicated') }
  const placement = { constraints: ['node.role==worker'] }
  await stage.deploy(EXCLUSIVE_SERVICE, replicated(1, { container, placement }))
  const site = new Site(world, programs, {
    name: 'shop',
    shape: world.pick(SHAPES),
    onFailure: world.pick(['rollback', 'atomic']),
    order: world.pick([UpdateOrder.START_FIRST, UpdateOrder.STOP_FIRST]),
  })
  await runScripts(world, [release(world, site)])
  await stage.settle()
  const database = stage.task(EXCLUSIVE_SERVICE)
  watchHealthyWork(world, database.id)

  world.trace('slowness begins')
  world.patienceMs = PHASE_MS
  const ends = kinds.map(begin => begin(world))
  await runScripts(world, [release(world, site)])
  nemesis.crash(world.leader(), 1_000)
  await world.run(PHASE_MS)
  await stage.deploy('busy', replicated(5, { container: { env } }))
  await world.run(world.below(10_000))
  const host = stage.hostOf(database)
  if (world.chance(0.5)) nemesis.crash(host, 1_000)
  else await world.finished(host.stop().then(() => world.begin(host)))
  await world.run(PHASE_MS)
  await stage.remove('busy')
  await stage.until('every node has a session', () => world.hosts.every(h => world.sessionOf(h)))
  for (const end of ends) end()
}

export const SLOW_HOSTS = {
  'slow-disks': { play: stage => endure(stage, [slowDisks]) },
  'slow-links': { play: stage => endure(stage, [slowLinks]) },
  'slow-disks-and-links': { play: stage => endure(stage, [slowDisks, slowLinks]) },
  'starved-cpus': { play: stage => endure(stage, [starvedCpus]) },
} satisfies Record<string, Scenario>

// Scenarios in which a node is briefly away or partly broken.
import { BIND_SERVICE, mountsOf } from '../volumes.ts'
import type { Host } from '../host.ts'
import { routeTo } from '../specs.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

const ON_WORKERS = { placement: { constraints: ['node.role==worker'] } }
const PUBLIC = {
  routes: [routeTo('shop.test')],
  endpoint: { ports: [{ target: 80, published: 8000 }] },
}

/** @returns the worker that runs the database */
export async function deployDatabase(stage: Stage): Promise<Host> {
  const container = { mounts: mountsOf(BIND_SERVICE, 'replicated') }
  await stage.deploy(BIND_SERVICE, { ...replicated(1, { ...ON_WORKERS, container }), ...PUBLIC })
  await stage.settle()
  return stage.hostOf(stage.task(BIND_SERVICE))
}

export const SICK_NODES = {
  'network-pause': {
    async play(stage) {
      stage.world.isolate(await deployDatabase(stage))
      await stage.world.run(8_000)
    },
  },
  'restarted-daemon': {
    async play(stage) {
      stage.nemesis.crash(await deployDatabase(stage), 3_000)
      await stage.world.run(3_000)
    },
  },
  'stopped-daemon': {
    async play(stage) {
      stage.nemesis.crash(await deployDatabase(stage), 40_000)
      await stage.world.run(40_000)
    },
  },
  'dead-engine': {
    async play(stage) {
      const { engine } = await deployDatabase(stage)
      engine.setUp(false)
      engine.powerLoss()
      await stage.world.run(35_000)
    },
  },
  /** Scenario: two workers that each have a replica can reach the managers, but not each other. */
  'cut-between-workers': {
    async play(stage) {
      await stage.deploy('web', { global: {}, task: ON_WORKERS, ...PUBLIC })
      await stage.settle()
      stage.world.network.cut('n4', 'n5')
      await stage.world.run(8_000)
    },
  },
} satisfies Record<string, Scenario>

// Scenarios for the orchestrator, the scheduler and the store.
import { NodeState, PublishMode } from '../../../proto/index.ts'
import { runningTask } from '../episode.ts'
import { hangOn } from '../hanging.ts'
import { STALE_MS } from '../invariants.ts'
import { SCHEDULE } from '../schedules.ts'
import { updateUnconfirmed } from '../unconfirmed.ts'
import { replicated, type Scenario } from './stage.ts'

const ON_WORKERS = { placement: { constraints: ['node.role==worker'] } }
const LICENCE = { resources: { reservations: { generic: [{ kind: 'licence', count: 1 }] } } }

export const WORKLOADS = {
  /** Scenario: each service requests more resources than the five hosts can provide. */
  'placement-limits': {
    async play(stage) {
      const cpus = { resources: { reservations: { nanoCpus: 1.5e9 } } }
      const gpu = { resources: { reservations: { generic: [{ kind: 'gpu', count: 1 }] } } }
      const ports = [{ target: 80, published: 8000, mode: PublishMode.HOST }]
      await stage.deploy('cpus', replicated(11, cpus))
      await stage.deploy('gpus', replicated(5, gpu))
      await stage.deploy('port', { ...replicated(6), endpoint: { ports } })
      await stage.deploy('single', replicated(6, { placement: { maxReplicasPerNode: 1 } }))
      await stage.deploy('constrained', replicated(5, ON_WORKERS))
    },
  },
  'constrained-global': {
    play: stage => stage.deploy('monitor', { global: {}, task: ON_WORKERS }),
  },
  'freed-resources': {
    async play(stage) {
      await stage.deploy('holder', replicated(3, LICENCE))
      await stage.settle()
      await stage.deploy('waiter', replicated(1, LICENCE))
      await stage.settle()
      await stage.remove('holder')
    },
  },
  /** Scenario: a task evicts another, crashes, and is removed, so that the other comes back. */
  priorities: {
    async play(stage) {
      await stage.deploy('batch', replicated(3, LICENCE))
      await stage.settle()
      await stage.deploy('db', { ...replicated(1, LICENCE), priority: 10 })
      await stage.settle()
      stage.nemesis.containerExits(stage.hostOf(stage.task('db')))
      stage.nemesis.crashLeader()
      await stage.settle()
      await stage.remove('db')
    },
  },
  drain: {
    async play(stage) {
      await stage.deploy('web', replicated(1))
      await stage.settle()
      await stage.drain(stage.hostOf(stage.task('web')))
      // Wait for STALE_MS, because until then the checker accepts placements that were decided
      // before the drain.
      await stage.world.run(STALE_MS + 1_000)
      await stage.deploy('web', replicated(10))
    },
  },
  'rolling-update': {
    async play(stage) {
      for (const revision of [1, 2]) {
        const spec = replicated(4, { container: { env: [`REVISION=${revision}`] } })
        await stage.deploy('web', { ...spec, update: { parallelism: 1, monitorMs: 50 } })
        await stage.settle()
      }
    },
  },
  'unconfirmed-update': { play: ({ world }) => updateUnconfirmed(world) },
  jobs: {
    async play(stage) {
      await stage.deploy('small', { replicatedJob: { maxConcurrent: 3, totalCompletions: 2 } })
      await stage.deploy('large', { replicatedJob: { maxConcurrent: 2, totalCompletions: 5 } })
    },
  },
  'scheduled-job': { play: stage => stage.deploy('job', SCHEDULE) },
  'hanging-engine': {
    async play(stage) {
      await stage.deploy('web', replicated(5))
      await stage.settle()
      await hangOn(stage.world)
    },
  },
  /** Scenario: a slot has more failed tasks than the task history retains. */
  'crash-loop': {
    async play(stage) {
      await stage.deploy('web', replicated(1, { restart: { delayMs: 0 } }))
      for (let i = 0; i < 5; i++) {
        await stage.settle()
        stage.nemesis.containerExits(stage.hostOf(stage.task('web')))
      }
    },
  },
  /**
   * Scenario: the agent crashes before it has recorded on disk that its task is running. After
   * restarting, it reports the stale state.
   */
  'crash-after-start': {
    async play(stage) {
      const { world, nemesis } = stage
      await stage.deploy('web', replicated(1, ON_WORKERS))
      await stage.until('the task runs', () => runningTask(world, 'web') !== undefined)
      const host = stage.hostOf(stage.task('web'))
      // Make the engine hang, so that the restarted agent has to report before it can inspect the
      // container.
      nemesis.engineHangs(host)
      nemesis.crash(host, 0)
      await stage.until(
        'the node reports its engine',
        () => world.invariants.nodes.get(host.id)?.status?.state === NodeState.UNABLE,
      )
    },
  },
  /**
   * In this scenario the cluster starts with large services, which the control loops must update.
   */
  'large-specs': {
    traits: { isHeavy: true },
    async play(stage) {
      await stage.deploy('web', replicated(2, await stage.network('front')))
    },
  },
} satisfies Record<string, Scenario>

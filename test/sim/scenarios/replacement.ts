// Scenarios in which a healthy task's successor is broken, has no room, or has to wait.
import {
  MountType,
  NodeAvailability,
  RestartCondition,
  type TaskSpecInit,
  UpdateOrder,
} from '../../../proto/index.ts'
import { MISSING_IMAGE } from '../engine.ts'
import { slowStop } from '../specs.ts'
import { LOCAL_SERVICE, mountsOf, NFS_SERVICE, UPLOADS_SERVICE } from '../volumes.ts'
import { Workload } from '../workload.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

async function deploy(stage: Stage, name: string, task: TaskSpecInit, replicas = 1): Promise<void> {
  const container = { ...task.container, mounts: mountsOf(name, 'replicated') }
  const update = { order: UpdateOrder.START_FIRST, parallelism: 1, monitorMs: 500 }
  await stage.deploy(name, { ...replicated(replicas, { ...task, container }), update })
  await stage.settle()
}

export const REPLACEMENT = {
  /** Scenario: the storm's requests without its faults, and most changes have time to finish. */
  'random-changes': {
    async play(stage) {
      const { world } = stage
      const workload = new Workload(world)
      for (let round = 0; round < 12; round++) {
        await world.finished(workload.round())
        await (world.chance(0.7) ? stage.settle() : world.run(world.below(3_000)))
      }
    },
  },
  'broken-successor': {
    async play(stage) {
      const oversized = { resources: { reservations: { memoryBytes: 2 ** 39 } } }
      for (const task of [{}, { container: { image: MISSING_IMAGE } }, oversized, {}])
        await deploy(stage, LOCAL_SERVICE, task)
    },
  },
  'job-without-image': {
    play: stage =>
      stage.deploy('job', {
        replicatedJob: { maxConcurrent: 1, totalCompletions: 3 },
        task: { container: { image: MISSING_IMAGE } },
      }),
  },
  'slow-writer': {
    async play(stage) {
      await deploy(stage, NFS_SERVICE, { container: slowStop(8_000) })
      await deploy(stage, NFS_SERVICE, { container: slowStop(70_000) })
      await stage.drain(stage.hostOf(stage.task(NFS_SERVICE)))
    },
  },
  /** Scenario: releases with and without the declaration that two versions share a volume. */
  'shared-data': {
    async play(stage) {
      const { world } = stage
      const volume = { type: MountType.VOLUME, source: UPLOADS_SERVICE, target: '/data' }
      for (let release = 0; release < 8; release++) {
        const isBroken = release > 0 && release < 7 && world.chance(0.2)
        const container = {
          env: [`RELEASE=${release}`],
          mounts: [{ ...volume, ...(world.chance(0.8) && { volumeShared: true }) }],
          ...(isBroken && { image: MISSING_IMAGE }),
        }
        const order = world.chance(0.8) ? UpdateOrder.START_FIRST : UpdateOrder.STOP_FIRST
        const update = { order, parallelism: 1, monitorMs: 500 }
        await stage.deploy(UPLOADS_SERVICE, { ...replicated(1, { container }), update })
        await (release === 0 || world.chance(0.7) ? stage.settle() : world.run(world.below(1_000)))
      }
    },
  },
  'repeated-drains': {
    async play(stage) {
      const restart = { condition: RestartCondition.ON_FAILURE, maxAttempts: 1 }
      await deploy(stage, 'web', { restart })
      for (let i = 0; i < 2; i++) {
        const host = stage.hostOf(stage.task('web'))
        await stage.drain(host)
        await stage.settle()
        await stage.changeNode(host.id, { availability: NodeAvailability.ACTIVE })
      }
      const task = stage.task('web')
      stage.hostOf(task).engine.exit(task.id, 1)
    },
  },
  'removed-label': {
    async play(stage) {
      const label = (id: string, labels: Record<string, string>): Promise<void> =>
        stage.changeNode(id, { annotations: { name: '', labels } })
      for (const id of ['n4', 'n5']) await label(id, { tier: 'front' })
      await deploy(stage, 'web', { placement: { constraints: ['node.labels.tier==front'] } })
      const { nodeId } = stage.task('web')
      await label(nodeId, {})
      await stage.until('the task has moved', () => stage.task('web').nodeId !== nodeId)
    },
  },
  /** Scenario: an update of six replicas, of which each of the five nodes may run one. */
  'crowded-update': {
    async play(stage) {
      const placement = { maxReplicasPerNode: 1 }
      for (const revision of [1, 2])
        await deploy(stage, 'web', { placement, container: { env: [`REVISION=${revision}`] } }, 6)
      const { tasks } = stage.world.invariants
      const { specVersion } = [...tasks.values()].at(-1) ?? {}
      await stage.until(
        'all tasks are updated',
        () => stage.task('web').specVersion === specVersion,
      )
    },
  },
} satisfies Record<string, Scenario>

// Scenarios in which an update changes where a service may run.
import assert from 'node:assert/strict'
import { make } from '../../../proto/codec.ts'
import { type ServiceSpecInit, UpdateOrder, v1 } from '../../../proto/index.ts'
import { runningReplicas } from '../promises/observer.ts'
import { EXCLUSIVE_SERVICE, LOCAL_SERVICE, mountsOf } from '../volumes.ts'
import { replicated, type Scenario, type Stage } from './stage.ts'

function writer(name: string): Record<string, ServiceSpecInit> {
  return { [name]: replicated(1, { container: { mounts: mountsOf(name, 'replicated') } }) }
}

async function constrain(
  stage: Stage,
  services: Readonly<Record<string, ServiceSpecInit>>,
  constraint: string,
): Promise<void> {
  for (const [name, spec] of Object.entries(services)) {
    const order = stage.world.pick([UpdateOrder.STOP_FIRST, UpdateOrder.START_FIRST])
    const task = { ...spec.task, placement: { constraints: [constraint] } }
    await stage.deploy(name, { ...spec, task, update: { order, parallelism: 1, monitorMs: 1_000 } })
  }
  await stage.settle()
}

function runningIds({ world }: Stage): ReadonlySet<string> {
  return new Set(runningReplicas(world).map(({ task }) => task.id))
}

export const PLACEMENT = {
  'mistyped-constraint': {
    async play(stage) {
      const network = await stage.network('net')
      const services = {
        ...writer(EXCLUSIVE_SERVICE),
        many: replicated(3, network),
        each: { global: {} },
      }
      await constrain(stage, services, 'node.role==worker')
      const before = runningIds(stage)
      await constrain(stage, services, 'node.role==manger')
      stage.nemesis.transfer()
      await stage.settle()
      assert.deepEqual(runningIds(stage), before, 'a mistyped constraint stopped tasks')
      await constrain(stage, services, 'node.role==manager')
      assert.ok(runningReplicas(stage.world).every(({ host }) => host.raftId !== 0))
    },
  },
  /** Scenario: a constraint excludes the node with the data, and the user then moves the data. */
  'constraint-excludes-data': {
    async play(stage) {
      const services = writer(LOCAL_SERVICE)
      await constrain(stage, services, 'node.id==n4')
      const before = runningIds(stage)
      await constrain(stage, services, 'node.id==n5')
      assert.deepEqual(runningIds(stage), before, 'tasks stopped although their data has not moved')
      const request = make(v1.MoveVolumeRequest, { id: `${LOCAL_SERVICE}-1`, toNode: 'n5' })
      await stage.call((control, caller) => control.moveVolume(request, caller))
      await stage.until('the task has moved', () =>
        runningReplicas(stage.world).some(({ host }) => host.id === 'n5'),
      )
    },
  },
} satisfies Record<string, Scenario>

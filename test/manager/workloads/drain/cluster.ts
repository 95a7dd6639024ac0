// A simulated cluster with a control API, for drain tests.
import { Registry } from 'prom-client'
import { controlHandlers } from '../../../../manager/api/control.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, type Node, type PlanDrainResponse, v1 } from '../../../../proto/index.ts'
import type { Caller } from '../../../../proto/service.ts'
import { DataWorld } from '../../data/volumes/data-world.ts'
import { aService, aTaskSpec, type SpecInit, type World } from '../../world.ts'

export const LOCAL: Caller = { nodeId: 'n1', role: 'local', address: 'local' }

export function drainCluster(world: World) {
  const { store, clock, random, log, parts } = world
  const control = controlHandlers({
    registry: new Registry(),
    store,
    clock,
    random,
    log,
    nodeId: () => 'n1',
    addresses: () => parts.addresses,
    renewOneOff: id => parts.oneOffs.renew(id),
  })
  return {
    control,
    disks: new DataWorld(world),
    plan: (id: string, moveData = false, caller = LOCAL) =>
      control.planDrain({ id, moveData }, caller) as Promise<PlanDrainResponse>,
    drain: (id: string, moveData = false, caller = LOCAL) =>
      control.drainNode({ id, moveData, cancel: false }, caller),
    node: (id: string): Node => store.view(tx => tx.get('node', id)) ?? make(v1.Node, {}),
    add: (name: string, task: Parameters<typeof aTaskSpec>[0], spec: SpecInit = {}) =>
      world.create(aService(name, { task: aTaskSpec(task), ...spec })),
  }
}

/** Returns the part of a task spec that mounts these volumes. */
export function mounting(...names: readonly string[]) {
  const mounts = names.map(source => ({ type: MountType.VOLUME, source, target: `/${source}` }))
  return { container: { image: 'db:1', mounts } }
}

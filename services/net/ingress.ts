// While the ingress network is being renumbered, a cluster has two: the current one and a retiring
// one. Routes and published ports use the tasks on both.
import type { NetworkTable, Task } from '../../proto/index.ts'
import { isTerminal, observedState } from '../task/task.ts'

/** Returns the tasks that hold an address on a network. */
export function tasksOnNetwork(tasks: readonly Task[], networkId: string): readonly Task[] {
  return tasks.filter(
    task =>
      task.networks.some(it => it.networkId === networkId) && !isTerminal(observedState(task)),
  )
}

export function ingressTables(tables: ReadonlyMap<string, NetworkTable>): readonly NetworkTable[] {
  return [...tables.values()].filter(({ ingress }) => ingress)
}

export type MeshMembers = Pick<NetworkTable, 'services' | 'endpoints'>

/** Returns the services and endpoints of the ingress networks on which a node has an address. */
export function meshMembers(
  tables: ReadonlyMap<string, NetworkTable>,
  nodeId: string,
): MeshMembers {
  const joined = ingressTables(tables).filter(it => it.gateways.some(g => g.nodeId === nodeId))
  if (joined.length < 2) return joined[0] ?? { services: [], endpoints: [] }
  const services = new Map(joined.flatMap(it => it.services).map(it => [it.serviceId, it]))
  return { services: [...services.values()], endpoints: joined.flatMap(it => it.endpoints) }
}

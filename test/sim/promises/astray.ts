// Checks that in an idle cluster, every load balancer that has clients sends new connections to all
// serving tasks and to no other tasks.
import type { Task } from '../../../proto/index.ts'
import { isServing, isDesired } from '../../../services/task/task.ts'
import { placeOf } from '../balancer.ts'
import type { World } from '../cluster.ts'
import { backendsAt, entrancesOf } from './entrances.ts'

/**
 * Describes the first host that routes connections incorrectly. Returns undefined if all hosts are
 * correct.
 */
export function astray(world: World): string | undefined {
  const tasks = [...world.invariants.tasks.values()].filter(task => isServing(task))
  for (const entrance of entrancesOf(world)) {
    const { kind, name, serviceId, networkId } = entrance
    const own = tasks.filter(task => task.serviceId === serviceId && isDesired(task))
    // Tasks of a revision that had no route do not serve a new one.
    const should = placesOn(
      networkId,
      own.filter(task => kind !== 'route' || task.routePorts.length > 0),
    )
    for (const host of world.hosts) {
      const isAsked =
        kind !== 'virtual IP' ||
        tasks.some(task => task.nodeId === host.id && isOn(networkId, task))
      const are = backendsAt(host, entrance).toSorted().join()
      if (isAsked && are !== should)
        return `${host.id} sends connections for ${name} to ${are || 'nobody'}, not to ${should || 'nobody'}`
    }
  }
  return undefined
}

function isOn(networkId: string, { networks }: Task): boolean {
  return networks.some(network => network.networkId === networkId)
}

function placesOn(networkId: string, tasks: readonly Task[]): string {
  return tasks
    .flatMap(({ networks }) => networks.filter(network => network.networkId === networkId))
    .map(({ address }) => placeOf(networkId, address))
    .toSorted()
    .join()
}

import type { DockerExecutor } from '../../agent/executor/docker/executor.ts'
import {
  type NetworkEngine,
  removeStaleEngineNetworks,
} from '../../agent/network/engine-network.ts'

/**
 * Removes a cluster's containers and networks from the engine. A network that stayed would keep
 * Compose or Swarm from using its name or subnet.
 * @param keepStandalone stop standalone containers instead of removing them
 */
export async function clearEngine(
  executor: DockerExecutor,
  networks: NetworkEngine,
  keepStandalone: boolean,
): Promise<void> {
  const containers = await executor.list()
  const kept = containers.filter(
    ({ isStandalone, isSetAside, isOfFormerNode }) =>
      isStandalone && (keepStandalone || isSetAside || isOfFormerNode),
  )
  await Promise.all(
    containers.map(container =>
      kept.includes(container)
        ? executor.setAside(container.containerId)
        : executor.discard(container.containerId, false),
    ),
  )
  // A stopped container cannot start again without its networks.
  if (kept.length === 0) await removeStaleEngineNetworks(networks, await networks.list(), new Set())
  await executor.defaultBridge.clear()
}

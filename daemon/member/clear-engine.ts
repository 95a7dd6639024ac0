import type { DockerExecutor } from '../../agent/executor/docker/executor.ts'
import {
  type NetworkEngine,
  removeStaleEngineNetworks,
} from '../../agent/network/engine-network.ts'

/**
 * Removes a cluster's networks and the containers of its services from the engine. A network that
 * stayed would keep Compose or Swarm from using its name or subnet.
 * @param stayingTaskIds the standalone containers that are left as they are. The others are set
 * aside, because they need the cluster or because it may recreate them elsewhere.
 */
export async function clearEngine(
  executor: Pick<DockerExecutor, 'list' | 'setAside' | 'discard'> & {
    readonly defaultBridge: Pick<DockerExecutor['defaultBridge'], 'clear'>
  },
  networks: NetworkEngine,
  stayingTaskIds: readonly string[],
): Promise<void> {
  const containers = (await executor.list()).filter(it => !stayingTaskIds.includes(it.taskId))
  await Promise.all(
    containers.map(({ containerId, isStandalone }) =>
      isStandalone ? executor.setAside(containerId) : executor.discard(containerId, false),
    ),
  )
  // A stopped container cannot start again without its networks.
  if (!containers.some(({ isStandalone }) => isStandalone))
    await removeStaleEngineNetworks(networks, await networks.list(), new Set())
  await executor.defaultBridge.clear()
}

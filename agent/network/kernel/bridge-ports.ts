import { applyKernel } from './apply.ts'
import { readLinks } from './links.ts'
import type { Commands } from '../../tools/commands.ts'
import { diffPorts } from './diff.ts'
import type { NetworkPlan } from '../plan/plan.ts'

/**
 * Sets the bridge port flags for containers that have just started. Reads only the list of network
 * devices, because nothing else has changed.
 * @returns whether the kernel accepted the flags
 */
export async function flagPorts(
  commands: Commands,
  networks: readonly NetworkPlan[],
): Promise<boolean> {
  const links = await readLinks(commands)
  const bridge = networks.flatMap(network =>
    diffPorts(links, network).map(text => ({ networkId: network.id, text })),
  )
  const changes = { ip: [], bridge, sysctls: [] }
  return (await applyKernel(commands.quick ?? commands, changes)).length === 0
}

import { applyKernel } from './apply.ts'
import { readPorts } from './links.ts'
import type { Commands } from '../../tools/commands.ts'
import { diffPorts } from './diff.ts'
import type { NetworkPlan } from '../plan/plan.ts'

/**
 * Sets the bridge port flags for containers that have just started. Reads only the list of bridge
 * ports, because nothing else has changed.
 * @returns whether the kernel accepted the flags
 */
export async function flagPorts(
  commands: Commands,
  networks: readonly NetworkPlan[],
): Promise<boolean> {
  const ports = await readPorts(commands)
  const bridge = networks.flatMap(network =>
    diffPorts(ports, network).map(text => ({ networkId: network.id, text })),
  )
  const changes = { ip: [], bridge, sysctls: [] }
  return (await applyKernel(commands.quick ?? commands, changes)).length === 0
}

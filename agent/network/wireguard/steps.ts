// @see docs/design/network.md#encrypting-a-network-in-place
import { EncryptionStep } from '../../../proto/index.ts'
import type { Devices } from '../kernel/apply.ts'
import { vxlanName } from '../plan/plan.ts'
import type { NetworkState } from '../types.ts'

/**
 * Returns the step of each network that is being encrypted, if it is in effect on this node.
 * @param isApplied whether the kernel and the containers match the network's table
 */
export function stepsInEffect(
  { networks }: NetworkState,
  { links }: Devices,
  isApplied: (networkId: string) => boolean,
): Record<string, EncryptionStep> {
  const steps: Record<string, EncryptionStep> = {}
  for (const { networkId, vni, encryptionStep: step } of networks.values()) {
    if (!step || step === EncryptionStep.ENCRYPTION_FINISHED) continue
    // Devices that are no longer planned are kept while the engine does not respond.
    const isOpen = step === EncryptionStep.ENCRYPTION_CLOSING && links.has(vxlanName(vni))
    if (!isOpen && isApplied(networkId)) steps[networkId] = step
  }
  return steps
}

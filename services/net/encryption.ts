// @see docs/design/network.md#encrypting-a-network-in-place
import {
  EncryptionStep,
  type Network,
  type Node,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { sortedNodeNames } from './broken-paths.ts'
import { waitOf } from '../wait/wait.ts'

/** Whether the network's encryption has begun, and is not in effect on every node yet. */
export function isEncrypting({ encryption }: Network): boolean {
  return Boolean(encryption) && encryption?.step !== EncryptionStep.ENCRYPTION_FINISHED
}

/** Returns the nodes that hold up the encryption of the networks, if any do. */
export function encryptionWait(
  networks: readonly Network[],
  nodes: ReadonlyMap<string, Node>,
): Wait | undefined {
  const ids = networks.flatMap(({ encryption }) => encryption?.awaitedNodeIds ?? [])
  const names = sortedNodeNames(ids.flatMap(id => nodes.get(id) ?? []))
  if (names.length === 0) return undefined
  return waitOf(WaitReason.WAIT_ENCRYPTION, { subject: namesText(names) })
}

// Takes the networks that are being encrypted through their steps. The nodes report the step that
// is in effect in their descriptions, so a new leader continues where the last one stopped.
// @see docs/design/network.md#encrypting-a-network-in-place
import type { EncryptionStep, Network } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { isEncrypting } from '../../../services/net/encryption.ts'
import { tasksOnNetwork } from '../../../services/net/ingress.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Each decision reads all tasks, so the reports of many nodes are handled together. */
const DEBOUNCE_MS = 100

export function networkEncryption(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'encryption',
    debounceMs: DEBOUNCE_MS,
    kind: 'network',
    select: isEncrypting,
    decide(tx, network, nowMs) {
      const next = advanceEncryption(tx, network, nowMs)
      if (!equal(next, network)) tx.update('network', next)
    },
  })
}

/** Returns the network at the first step that one of its nodes has not taken. */
export function advanceEncryption(tx: ReadTx, network: Network, nowMs: number): Network {
  if (!network.encryption || !isEncrypting(network)) return network
  const { step, sinceMs } = network.encryption
  const awaitedNodeIds = nodesOn(tx, network).filter(id => {
    const node = tx.get('node', id)
    return node && (node.description?.encryptionSteps[network.id] ?? 0) < step
  })
  if (awaitedNodeIds.length > 0)
    return { ...network, encryption: { step, sinceMs, awaitedNodeIds } }
  const encryption = { step: (step + 1) as EncryptionStep, sinceMs: nowMs, awaitedNodeIds }
  return advanceEncryption(tx, { ...network, encrypted: true, encryption }, nowMs)
}

/** A node that is down counts too, because its containers may still be serving. */
function nodesOn(tx: ReadTx, { id, spec, gateways }: Network): readonly string[] {
  const users = [...(spec?.ingress ? gateways : []), ...tasksOnNetwork(tx.list('task'), id)]
  return [...new Set(users.map(({ nodeId }) => nodeId))].sort()
}

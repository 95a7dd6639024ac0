// The ports that the hosts need for themselves. A workload can run on any node, so the ports of
// one node are unavailable in the whole cluster.
import type { Node, Port } from '../../proto/index.ts'
import { hostPort, type NodeListeners, reservedPorts } from '../../services/net/reserved-ports.ts'
import type { ReadTx } from '../state/store/types.ts'

const SSH_PORT = 22

export function skeinPorts(tx: ReadTx): readonly Port[] {
  // Most nodes have the same configuration.
  const distinct = new Map(
    tx
      .list('node')
      .map(listenersOf)
      .map(each => [JSON.stringify(each), each]),
  )
  return [{}, ...distinct.values()].flatMap(each => reservedPorts(each))
}

export function sshPorts(tx: ReadTx): readonly Port[] {
  const reported = tx.list('node').flatMap(({ description }) => description?.sshPorts ?? [])
  return [...new Set([SSH_PORT, ...reported])].map(port => hostPort(port))
}

/** Before 0.4, nodes reported only two of their listeners. The others are assumed to be defaults. */
function listenersOf({ description }: Node): NodeListeners {
  if (!description) return {}
  const { listeners, apiAddress, metricsAddress } = description
  if (Object.keys(listeners).length > 0) return listeners
  const anyHost = (address: string): string => address.replace(/^.*:/, ':')
  return {
    'metrics-listen': anyHost(metricsAddress),
    'volume-listen': ':2378',
    ...(apiAddress !== '' && { listen: anyHost(apiAddress), 'api-listen': ':2443' }),
  }
}

// The ports that the hosts need for themselves. A workload can run on any node, so the ports of
// one node are unavailable in the whole cluster.
import type { Port } from '../../proto/index.ts'
import { hostPort, reservedPorts } from '../../services/net/reserved-ports.ts'
import type { ReadTx } from '../state/store/types.ts'

const SSH_PORT = 22

export function skeinPorts(tx: ReadTx): readonly Port[] {
  // Most nodes have the same configuration.
  const distinct = new Map(
    tx
      .list('node')
      .map(({ description }) => description?.listeners ?? {})
      .map(each => [JSON.stringify(each), each]),
  )
  return [{}, ...distinct.values()].flatMap(each => reservedPorts(each))
}

export function sshPorts(tx: ReadTx): readonly Port[] {
  const reported = tx.list('node').flatMap(({ description }) => description?.sshPorts ?? [])
  return [...new Set([SSH_PORT, ...reported])].map(port => hostPort(port))
}

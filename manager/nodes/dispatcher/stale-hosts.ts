// A host whose daemon has exited keeps serving ports, routes and virtual IPs from the last tables
// that it received. Such a "stale host" would fail its requests if the tasks in them were replaced.
import { type Node, NodeAvailability, type Task } from '../../../proto/index.ts'
import { isAgentUp, isStaleHost } from '../../../services/node/node.ts'
import { createdAtMs, isServing } from '../../../services/task/task.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { probeAddress } from './node-health.ts'
import { UsedNetworks } from './used-networks.ts'

const PROBE_INTERVAL_MS = 5_000

export type StaleSenderFinder = (task: Task) => Node | undefined

/**
 * Returns a function that finds a stale host that may send requests to a task. It ignores paused
 * and drained nodes, so that an operator can choose to continue without them.
 */
export function staleSenderFinder(tx: ReadTx): StaleSenderFinder {
  const used = new UsedNetworks()
  let hosts: readonly Node[] | undefined
  return task => {
    if (!isServing(task)) return undefined
    hosts ??= tx
      .list('node')
      .filter(node => isStaleHost(node) && node.spec?.availability === NodeAvailability.ACTIVE)
      .filter(node => !node.status?.leftBehind && !hasRejoined(tx, node))
    return hosts.find(
      node =>
        // The host's own tasks keep running, because it has no agent to stop them.
        node.id !== task.nodeId &&
        createdAtMs(task) <= (node.status?.staleSinceMs ?? 0) &&
        used.isUsing(tx, node, task),
    )
  }
}

/** Whether the host that responds at the node's address is in the cluster as another node. */
function hasRejoined(tx: ReadTx, { description }: Node): boolean {
  return tx
    .list('node')
    .some(
      other =>
        isAgentUp(other) && other.description?.dataPathAddress === description?.dataPathAddress,
    )
}

/** Probes the hosts of unattended nodes, and records which of them are still up. */
export function staleHostWatcher(deps: LoopDeps): LeaderLoop {
  const { store, clock, isReachable } = deps

  const probe = async (node: Node): Promise<Probed> => {
    const address = probeAddress(node)
    return { node, isUp: address !== undefined && (await isReachable(address)) }
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const nodes = store.view(tx => tx.list('node')).filter(({ status }) => status?.unattended)
    if (nodes.length === 0) return undefined
    const probed = await loop.untilStopped(Promise.all(nodes.map(probe)))
    const changed = probed.filter(({ node, isUp }) => isUp !== isStaleHost(node))
    await writer.all(changed, RECORD)
    return clock.now() + PROBE_INTERVAL_MS
  }

  const loop: Reconciler = new Reconciler(deps, {
    name: 'stale-hosts',
    notice: change =>
      change.kind === 'node' &&
      change.after?.status?.unattended === true &&
      change.before?.status?.unattended !== true,
    pass,
  })
  return loop
}

interface Probed {
  readonly node: Node
  readonly isUp: boolean
}

const RECORD: WriteWork<Probed, void> = {
  subject: ({ node }) => ({ kind: 'node', id: node.id }),
  change: (tx, { node: { id }, isUp }) => {
    const node = tx.get('node', id)
    if (!node?.status?.unattended) return
    const { staleSinceMs = node.status.sinceMs, ...status } = node.status
    tx.update('node', { ...node, status: isUp ? { ...status, staleSinceMs } : status })
  },
}

import { waitUntil } from '../../../runtime/deadline.ts'
import {
  type LeaveClusterResponse,
  NodeRole,
  NodeState,
  TaskState,
  type Node,
  type NodeSpec,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { isConnected, nodeReference } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import { validateNode } from '../../../services/spec/validate.ts'
import { requireLogReader, requireSupportedPeer } from '../../state/peer-release.ts'
import { describe } from '../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { leaveContainersOn } from '../../workloads/containers/leaving.ts'
import type { ControlDeps } from '../deps.ts'
import { withAvailability } from '../../data/slot-data.ts'
import { checkQuorumWithout, otherManagers } from '../cluster/quorum.ts'
import { checkSequence, readCommitted, requireSpec } from '../sequence.ts'

/** How long a removed node's certificate stays on the revocation list after it expires. */
const REVOKED_MARGIN_MS = 7 * 24 * 3_600_000
/** Timeout for removing a departing manager from the Raft group. */
const LEAVE_MS = 10_000

/** The reference "self" resolves to the node that received the call. */
function resolveNode(tx: ReadTx, reference: string, self: string): Node {
  return tx.resolve('node', reference === 'self' ? self : reference)
}

function selfOf(deps: ControlDeps, caller: Caller): string {
  return caller.nodeId || deps.nodeId()
}

/** A new leader serves requests before the role loop has stored that it leads. */
function withCurrentLeader(node: Node, leaderId: number | undefined): Node {
  const { manager } = node
  if (!manager || !leaderId) return node
  const leader = manager.raftId === leaderId
  return leader === manager.leader ? node : { ...node, manager: { ...manager, leader } }
}

export async function getNode(
  deps: ControlDeps,
  request: { readonly id: string },
  caller: Caller,
): Promise<{ node: Node }> {
  const self = selfOf(deps, caller)
  const node = deps.store.view(tx => resolveNode(tx, request.id, self))
  return { node: withCurrentLeader(node, deps.raft?.status().leader) }
}

export async function listNodes(
  deps: ControlDeps,
  { portsOf }: { readonly portsOf: readonly string[] },
  caller: Caller,
): Promise<{ nodes: readonly Node[]; self: string; pendingNodeIds: readonly string[] }> {
  const pendingNodeIds = portsOf.length > 0 ? ((await deps.nodesLackingPorts?.(portsOf)) ?? []) : []
  const leaderId = deps.raft?.status().leader
  const nodes = deps.store.view(tx => tx.list('node'))
  return {
    nodes: nodes.map(node => withCurrentLeader(node, leaderId)),
    self: selfOf(deps, caller),
    pendingNodeIds,
  }
}

/**
 * Updates a node's labels, availability and desired role. A new role takes effect once the node has
 * renewed its certificate.
 */
export async function updateNode(
  deps: ControlDeps,
  request: { readonly id: string; readonly specVersion: number; readonly spec: NodeSpec | null },
  caller: Caller,
): Promise<{ node: Node }> {
  const spec = requireSpec(request.spec, 'node update')
  const self = selfOf(deps, caller)
  const id = await deps.store.update(
    tx => {
      const node = resolveNode(tx, request.id, self)
      checkSequence('node', node, request.specVersion)
      validateNode(spec, nodeName(node))
      const demoted = node.spec?.role === NodeRole.MANAGER && spec.role === NodeRole.WORKER
      if (demoted) checkQuorumWithout(node, tx.list('node'), deps.raft?.status().oneSuffices)
      if (node.spec?.role === NodeRole.WORKER && spec.role === NodeRole.MANAGER) {
        const candidate = { name: describe('node', node), remedy: 'promote it again' }
        requireSupportedPeer(candidate.name, node.description)
        requireLogReader(tx.cluster(), node.description?.logFormat ?? 0, candidate)
      }
      tx.update('node', { ...withAvailability(node, spec.availability), spec }, { spec: true })
      return node.id
    },
    { author: caller.nodeId },
  )
  return { node: readCommitted(deps.store, 'node', id, request.id) }
}

/**
 * Removes a node, revokes its certificate and marks its tasks as orphaned.
 * @throws StatusError FailedPrecondition if the node is a manager, or if it is not down and `force`
 * is not set
 */
export async function removeNode(
  deps: ControlDeps,
  request: { readonly id: string; readonly force: boolean },
  caller: Caller,
): Promise<object> {
  const nowMs = deps.clock.now()
  const removed = await deps.store.update(
    tx => {
      const node = resolveNode(tx, request.id, selfOf(deps, caller))
      const name = describe('node', node)
      if (node.manager || node.spec?.role === NodeRole.MANAGER) {
        throw failedPrecondition(
          `${name} is a manager and must be demoted before it can be removed: skein node demote ${nodeReference(node, tx.list('node'))}`,
        )
      }
      if (isConnected(node) && !request.force) {
        throw failedPrecondition(
          `${name} is not down and cannot be removed; stop it, use --force, or run this on the node: skein swarm leave`,
        )
      }
      revoke(tx, node, nowMs)
      tx.delete('node', node.id)
      return { id: node.id, name }
    },
    { author: caller.nodeId },
  )
  // A node can have any number of tasks, so they are updated in batches. If this manager fails
  // partway through, the next leader's node enforcer orphans the remaining tasks.
  const tasks = deps.store.view(tx => tx.tasksOnNode(removed.id))
  await deps.store.batch(tasks, (tx, { id }) => orphan(tx, id, removed.name, nowMs), {
    author: caller.nodeId,
  })
  return {}
}

function revoke(tx: Tx, node: Node, nowMs: number): void {
  const cluster = tx.cluster()
  const expiresAtMs = Math.max(node.certificateExpiresAtMs, nowMs) + REVOKED_MARGIN_MS
  const revoked = cluster.revoked.filter(
    entry => entry.expiresAtMs > nowMs && entry.nodeId !== node.id,
  )
  tx.update('cluster', { ...cluster, revoked: [...revoked, { nodeId: node.id, expiresAtMs }] })
}

function orphan(tx: Tx, taskId: string, node: string, nowMs: number): void {
  const task = tx.get('task', taskId)
  if (!task?.status || isTerminal(observedState(task))) return
  const status = {
    ...task.status,
    state: TaskState.ORPHANED,
    message: `${node} was removed from the cluster`,
    observedAtMs: nowMs,
    appliedAtMs: nowMs,
  }
  tx.update('task', { ...task, status })
}

/**
 * Handles a node that is leaving the cluster. A manager is first demoted to worker, which removes
 * it from the Raft group. Unless `force` is set, the request is rejected if the cluster would lose
 * quorum. The node is listed as down until it is removed.
 */
export async function leaveCluster(
  deps: ControlDeps,
  request: { readonly force: boolean },
  caller: Caller,
): Promise<LeaveClusterResponse> {
  const id = selfOf(deps, caller)
  const nowMs = deps.clock.now()
  const { node: leaving, nodes } = deps.store.view(tx => ({
    node: tx.resolve('node', id),
    nodes: tx.list('node'),
  }))
  // The cluster ceases to exist when its last manager leaves, so there is no state to update.
  if (request.force && otherManagers(leaving, nodes).length === 0) return { stayingTaskIds: [] }
  const stayingTaskIds = await deps.store.update(
    tx => {
      const node = tx.resolve('node', id)
      const isManager = node.spec?.role === NodeRole.MANAGER
      if (isManager && !request.force)
        checkQuorumWithout(node, tx.list('node'), deps.raft?.status().oneSuffices)
      const status = {
        state: NodeState.DOWN,
        message: 'left the cluster',
        address: node.status?.address ?? '',
        sinceMs: nowMs,
        observedAtMs: nowMs,
        unattended: false,
        fenced: false,
      }
      const spec = node.spec && { ...node.spec, role: NodeRole.WORKER }
      tx.update('node', { ...node, status, spec }, { spec: isManager })
      return leaveContainersOn(tx, node)
    },
    { author: id },
  )
  await waitForRaftRemoval(deps, id)
  return { stayingTaskIds }
}

/** Resolves when the node has left the Raft group, or after LEAVE_MS at the latest. */
function waitForRaftRemoval(deps: ControlDeps, id: string): Promise<void> {
  const isOut = (): boolean => deps.store.view(tx => !tx.get('node', id)?.manager)
  return waitUntil(deps.clock, LEAVE_MS, listener => deps.store.watch(listener), isOut)
}

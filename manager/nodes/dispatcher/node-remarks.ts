// The parts of a node's status that accompany its state: whether the node is unstable, whether its
// session is relayed, and whether a clone of it is running.
import { type Node, NodeState, type NodeStatus } from '../../../proto/index.ts'
import { CLONE_REPORT_MS, cloneNotice } from '../../../services/node/clone.ts'
import { connectedState, hostOfAddress } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { NodeContact } from './node-health.ts'

/** A node that is lost three times within this period is unstable. */
const FLAP_WINDOW_MS = 600_000
/** An unstable node is stable again after it has stayed connected for this long. */
const STABLE_MS = 60_000
/** A clone that has not reported for this long is presumed to be gone. */
const CLONE_GONE_MS = 3 * CLONE_REPORT_MS

const UNSTABLE = `unstable: lost 3 times within ${FLAP_WINDOW_MS / 60_000} minutes; new tasks avoid this node until it has stayed connected for ${STABLE_MS / 1_000} s`

const REMARKS = ['unstable', 'lostAtMs', 'lostBeforeMs', 'relayedBy', 'cloneAddress'] as const
type Remarks = Pick<NodeStatus, (typeof REMARKS)[number]>
type RemarkChanges = { readonly [K in keyof Remarks]: Remarks[K] | undefined }

/** Returns the remarks of a status after `changes`, in which undefined removes a remark. */
export function remarksOf(status: NodeStatus | null, changes: RemarkChanges): Remarks {
  const all = { ...status, ...changes }
  return Object.fromEntries(
    REMARKS.flatMap(key => (all[key] === undefined ? [] : [[key, all[key]]])),
  )
}

/** Returns the remarks that change when a node becomes DOWN without having announced it. */
export function remarksAfterLoss(status: NodeStatus | null, wallMs: number): Remarks {
  const isThird = wallMs - (status?.lostBeforeMs ?? -Infinity) <= FLAP_WINDOW_MS
  return {
    lostAtMs: Math.round(wallMs),
    ...(status?.lostAtMs !== undefined && { lostBeforeMs: status.lostAtMs }),
    ...(isThird && { unstable: true }),
  }
}

/** Writes the status message of a connected node. Other nodes are returned unchanged. */
export function withMessage(tx: ReadTx, node: Node): Node {
  const { status } = node
  if (status?.state !== NodeState.NODE_READY && status?.state !== NodeState.UNABLE) return node
  const { unstable, relayedBy, cloneAddress } = status
  const relay =
    relayedBy === undefined ? '' : nodeName(tx.get('node', relayedBy) ?? { id: relayedBy })
  const parts = [
    connectedState(node.description).message,
    relay && `connected through manager ${relay}, because it cannot reach the leader directly`,
    unstable && UNSTABLE,
    cloneAddress && cloneNotice(cloneAddress),
  ]
  return { ...node, status: { ...status, message: parts.filter(Boolean).join('; ') } }
}

/** A running clone, and the time (monotonic ms) at which it is presumed to be gone. */
interface CloneReport {
  readonly address: string
  readonly goneMs: number
}

/**
 * Brings the remarks that depend on time up to date.
 * @returns the same node if nothing changed, and the time (monotonic ms) of the next change
 */
export function reviseRemarks(
  tx: ReadTx,
  node: Node,
  contact: NodeContact | undefined,
  clone: CloneReport | undefined,
  nowMs: number,
): { readonly node: Node; readonly dueMs: number } {
  const { status } = node
  if (!status) return { node, dueMs: Infinity }
  const stableMs = status.unstable ? (contact?.sinceMs ?? Infinity) + STABLE_MS : Infinity
  const isStable = nowMs >= stableMs
  const dueMs = Math.min(isStable ? Infinity : stableMs, clone?.goneMs ?? Infinity)
  if (!isStable && clone?.address === status.cloneAddress) return { node, dueMs }
  const { unstable, cloneAddress: _previous, ...rest } = status
  const revised = {
    ...rest,
    ...(unstable && !isStable && { unstable }),
    ...(clone && { cloneAddress: clone.address }),
  }
  return { node: withMessage(tx, { ...node, status: revised }), dueMs }
}

/** The clones that have contacted this leader, by the ID of the node that they copy. */
export class CloneReports {
  readonly #reports = new Map<string, CloneReport>()
  readonly #leadingSinceMs: number

  constructor(leadingSinceMs: number) {
    this.#leadingSinceMs = leadingSinceMs
  }

  record(nodeId: string, peer: string, nowMs: number): void {
    this.#reports.set(nodeId, { address: hostOfAddress(peer), goneMs: nowMs + CLONE_GONE_MS })
  }

  /** Ends the report if the host at `peer`, which now has the node's session, was the clone. */
  tookOver(nodeId: string, peer: string): void {
    const address = hostOfAddress(peer)
    if (this.#reports.get(nodeId)?.address === address)
      this.#reports.set(nodeId, { address, goneMs: -Infinity })
  }

  /** A clone that a previous leader recorded counts as seen when this term began. */
  current({ id, status }: Node, nowMs: number): CloneReport | undefined {
    const address = status?.cloneAddress
    const report =
      this.#reports.get(id) ??
      (address === undefined
        ? undefined
        : { address, goneMs: this.#leadingSinceMs + CLONE_GONE_MS })
    return report && nowMs < report.goneMs ? report : undefined
  }

  forget(nodeId: string): void {
    this.#reports.delete(nodeId)
  }
}

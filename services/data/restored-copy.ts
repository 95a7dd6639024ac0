// Restored managers cannot know of a later move or failover, and the old node may not either.
import type { Volume } from '../../proto/index.ts'

/** How long tasks wait for other nodes to report their copies, once the volume's node is back. */
export const INVENTORY_WAIT_MS = 120_000

/**
 * Returns the node of the volume's only copy in use, if only the backup says that it is current.
 * Settling or moving the volume renews the copy's `usedAtMs`.
 * @param restoredAtMs when the cluster was last restored, or 0
 */
export function unconfirmedHome(volume: Volume, restoredAtMs: number): string | undefined {
  const { copies, meta, lastMove } = volume
  const replacedAtMs = lastMove?.restored && lastMove.error === '' ? lastMove.endedAtMs : 0
  if (Math.max(meta?.createdAtMs ?? 0, replacedAtMs) > restoredAtMs) return undefined
  const used = copies.filter(({ unclaimed }) => !unclaimed)
  const home = used[0]?.nodeId
  const isOnlyHome = used.every(({ nodeId }) => nodeId === home)
  return isOnlyHome && used.some(({ usedAtMs }) => usedAtMs < restoredAtMs) ? home : undefined
}

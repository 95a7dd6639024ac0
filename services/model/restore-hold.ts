// A node that outlived its managers may serve work that is newer than their backup, or depend on
// such work elsewhere. The restored managers would stop it, so they wait for the user's consent.
import type { Node } from '../../proto/index.ts'

/** A restore adds this label to the other nodes. The user releases a node by removing it. */
export const RESTORE_HOLD_LABEL = 'skein.restore-hold'

export function isHeldByRestore({ spec, status }: Node): boolean {
  return status?.leftBehind === true && spec?.annotations?.labels[RESTORE_HOLD_LABEL] !== undefined
}

export function withoutRestoreHold(node: Node): Node {
  const { spec } = node
  if (!spec?.annotations) return node
  const { [RESTORE_HOLD_LABEL]: _held, ...labels } = spec.annotations.labels
  return { ...node, spec: { ...spec, annotations: { ...spec.annotations, labels } } }
}

export function restoreHoldRemedy(reference: string): string {
  return `deploy again what has changed since the backup; then, to let the node connect and stop its newer containers, run on a manager: skein node update --label-rm ${RESTORE_HOLD_LABEL} ${reference}`
}

export function restoreHoldRejection({ id }: Node): string {
  return `the cluster was restored from a backup, and holds this node so that its containers keep running; ${restoreHoldRemedy(id)}`
}

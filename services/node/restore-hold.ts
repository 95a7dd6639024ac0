// A node that outlived its managers may serve work that is newer than their backup, or depend on
// such work elsewhere. The restored managers would stop it, so they wait for the user's consent.
import { type Node, type Wait, WaitReason } from '../../proto/index.ts'
import { nodeName } from '../kinds/object-names.ts'
import { waitCause, waitOf, waitText } from '../wait/wait.ts'
import { RESTORE_HOLD_LABEL } from '../wait/reasons.ts'

export function isHeldByRestore({ spec, status }: Node): boolean {
  return status?.leftBehind === true && spec?.annotations?.labels[RESTORE_HOLD_LABEL] !== undefined
}

/** Whether the node is known to have outlived its managers, and has not connected yet. */
export function isAbsentSurvivor({ status }: Node): boolean {
  return status?.leftBehind === true && status.survived === true
}

export function asSurvivor(node: Node): Node {
  const { status } = node
  return status?.leftBehind ? { ...node, status: { ...status, survived: true } } : node
}

export function withRestoreHold(node: Node): Node {
  const { name = '', labels } = node.spec?.annotations ?? {}
  const annotations = { name, labels: { ...labels, [RESTORE_HOLD_LABEL]: 'true' } }
  return { ...asSurvivor(node), spec: node.spec && { ...node.spec, annotations } }
}

export function withoutRestoreHold(node: Node): Node {
  const { spec } = node
  if (!spec?.annotations || !(RESTORE_HOLD_LABEL in spec.annotations.labels)) return node
  const { [RESTORE_HOLD_LABEL]: _held, ...labels } = spec.annotations.labels
  return { ...node, spec: { ...spec, annotations: { ...spec.annotations, labels } } }
}

/** @param subject the node's name or ID */
export function restoreHoldWait(subject: string): Wait {
  return waitOf(WaitReason.WAIT_RESTORE_HOLD, { subject })
}

const MAX_LISTED_PEERS = 3

export function survivorWaitMessage(missing: readonly Node[]): string {
  const names = missing.map(nodeName).sort().slice(0, MAX_LISTED_PEERS).join(', ')
  const more = missing.length > MAX_LISTED_PEERS ? ' and others' : ''
  return `is ${waitCause(survivorWait(names + more))}`
}

export const SURVIVOR_REMEDY = survivorWait('').override

function survivorWait(subject: string): Wait {
  return waitOf(WaitReason.WAIT_SURVIVORS, { subject })
}

export function restoreHoldRejection({ id }: Node): string {
  return `the cluster was restored from a backup, and this node is ${waitText(restoreHoldWait(id))}; if this is a rejoin, repeat it afterwards`
}

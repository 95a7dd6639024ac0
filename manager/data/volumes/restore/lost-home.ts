// Recovery advice for a volume whose node is down or was removed.
import {
  FixKind,
  type FixStep,
  type Node,
  type Task,
  type Volume,
} from '../../../../proto/index.ts'
import { mountedVolumes } from '../../../../services/data/selections.ts'
import { humanDuration } from '../../../../services/format/duration.ts'
import { fixCommand, fixStep } from '../../../../services/status/fix-steps.ts'
import { hasEnforcedLeases } from '../../../../services/node/node.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { isDirectory } from '../backup/sources.ts'
import { homeNodeIds } from './state.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { backupsOf } from '../../../../services/backup/destinations.ts'
import { otherCopyAdvice, otherCopyNodeIds } from '../other-copies.ts'

/**
 * Whether the containers that use the volume on the lost node have stopped. A removed node is
 * assumed to be powered off.
 */
export function hasStoppedWriting(home: Node | undefined, volume: Volume): boolean {
  if (!home) return true
  return hasEnforcedLeases(home) && hasConfirmedLease(home, nameOf('volume', volume))
}

/**
 * Whether the node stops the volume's containers when it loses contact with the cluster. See
 * failover/leases.ts.
 */
export function hasConfirmedLease({ volumeLeases, description }: Node, name: string): boolean {
  const lease = volumeLeases.find(({ volume }) => volume === name)
  return lease !== undefined && (description?.volumeLeaseIds ?? []).includes(lease.id)
}

/**
 * Returns the capture time of the latest good backup in Unix milliseconds, or 0 if there is no such
 * backup.
 */
export function lastBackupMs(volume: Volume): number {
  return Math.max(0, ...backupsOf(volume).map(each => each.capturedAtMs || each.succeededAtMs))
}

function hasOnlyDirectories(tx: ReadTx, volume: Volume): boolean {
  return backupsOf(volume).every(({ repository }) => isDirectory(tx, repository))
}

/** Whether each of the task's volumes on the node has a backup. */
export function hasBackupsOfDataOn(tx: ReadTx, task: Task, nodeId: string): boolean {
  return mountedVolumes(task)
    .flatMap(({ name }) => tx.byName('volume', name))
    .every(volume => !homeNodeIds(volume).includes(nodeId) || lastBackupMs(volume) > 0)
}

/** Returns the command that restores a lost node's volume on another node. */
export function restoreCommand(volume: Volume, home: Node | undefined): string {
  return fixCommand([restoreStep(volume, home)])
}

function restoreStep(volume: Volume, home: Node | undefined): FixStep {
  const force = !hasStoppedWriting(home, volume)
  return fixStep(FixKind.FIX_RESTORE_VOLUME, { volume: nameOf('volume', volume), force })
}

/** Finds a volume whose only copy is on a lost node. `home` is undefined if the node was removed. */
function lostVolume(
  tx: ReadTx,
  name: string,
):
  | { readonly volume: Volume; readonly homeId: string; readonly home: Node | undefined }
  | undefined {
  const [volume] = tx.byName('volume', name)
  const [homeId, other] = volume ? homeNodeIds(volume) : []
  if (!volume || homeId === undefined || other !== undefined) return undefined
  const home = tx.get('node', homeId)
  return isLostNode(home) ? { volume, homeId, home } : undefined
}

/** Returns the step that restores a lost volume, if its backup is reachable from any node. */
export function lostHomeRestore(tx: ReadTx, name: string): readonly FixStep[] {
  const { volume, home } = lostVolume(tx, name) ?? {}
  if (!volume || volume.move?.restore || lastBackupMs(volume) === 0) return []
  return hasOnlyDirectories(tx, volume) ? [] : [restoreStep(volume, home)]
}

/** Returns a note for each of the task's volumes whose node is lost. */
export function lostHomeNotes(tx: ReadTx, task: Task, nowMs: number): readonly string[] {
  return mountedVolumes(task).flatMap(({ name, isRequired }) => {
    const lost = isRequired ? lostVolume(tx, name) : undefined
    if (!lost) return []
    const { volume, homeId, home } = lost
    const host = nodeNameOf(tx, homeId)
    if (volume.move?.restore)
      return `volume ${name} is being restored on ${nodeNameOf(tx, volume.move.toNodeId)}`
    if (otherCopyNodeIds(volume).some(id => !isLostNode(tx.get('node', id))))
      return otherCopyAdvice(volume, tx.list('node'))
    if (lastBackupMs(volume) === 0)
      return `volume ${name} has no backup; its data is only on ${host}`
    const age = humanDuration(nowMs - lastBackupMs(volume)).toLowerCase()
    const command = restoreCommand(volume, home)
    const last = `the last good backup of volume ${name} is ${age} old`
    if (hasOnlyDirectories(tx, volume))
      return `${last} and is stored in a directory on ${host}; if another node has access to that directory, run: ${command} --to NODE`
    const condition = hasStoppedWriting(home, volume)
      ? ''
      : ` once you are sure that ${host} is powered off`
    return `${last}; to restore it on another node${condition}: ${command}`
  })
}

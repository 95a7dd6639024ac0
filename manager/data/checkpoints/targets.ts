// Finds the data that a checkpoint would replace, and holds it while it does.
import { hash } from 'node:crypto'
import { make } from '../../../proto/codec.ts'
import {
  type Checkpoint,
  type CheckpointData,
  type Stack,
  type Task,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { mapBackups } from '../../../services/backup/destinations.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { isSetAside } from '../../../services/data/checkpoint.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { WHOLE_SCOPE } from '../../../services/data/path-scope.ts'
import { isStepTask } from '../../../services/release/pre-start.ts'
import { setAsideName } from '../../../services/data/set-aside.ts'
import { taskName } from '../../../services/task/task.ts'
import { cancelBackups } from '../volumes/backup/requests.ts'
import { withRolledBackData } from '../volumes/identity.ts'
import { marksExcept } from '../volumes/marks.ts'
import { busyReason } from '../volumes/move/request.ts'
import { hasPendingCleanup } from '../volumes/restore/state.ts'
import { tasksUsingAny } from '../volumes/users.ts'
import { volumesOfSlot } from '../../state/kept-volume-objects.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { servicesOf } from '../../revisions/stacks.ts'
import { movedReason, slotOf, usedCopy } from './location.ts'
import { nodesObstacle } from './orders.ts'
import { type Overlap, overlapOf } from './overlap.ts'

/** Returns CheckpointRestore.targets. A slot may have got another anonymous volume since. */
export function restoreTargets(
  tx: ReadTx,
  stack: Stack,
  checkpoint: Checkpoint,
  setAsideId: string,
): readonly CheckpointData[] {
  return checkpoint.data.map(source => {
    const { leftAt: _path, transfer: _transfer, ...each } = usedCopy(source)
    const volume = slotOf(tx, each)?.volumes[each.target] ?? volumeWithoutSlot(tx, each)
    // An undo returns exactly what was set aside, and would otherwise delete the rest of it.
    const part = isSetAside(checkpoint)
      ? each
      : narrowed(each, overlapNow(tx, stack, checkpoint, volume))
    return { ...part, volume, copy: setAsideName(volume, setAsideId), bytes: 0 }
  })
}

/**
 * A copy follows its slot to other nodes, whereas the anonymous volume that it was taken from may
 * have been set aside. That volume keeps its name, so the restored data gets another one.
 */
function volumeWithoutSlot(tx: ReadTx, { service, volume, nodeId }: CheckpointData): string {
  const copies = service ? (tx.byName('volume', volume)[0]?.copies ?? []) : []
  return copies.some(copy => copy.nodeId !== nodeId)
    ? hash('sha256', `${volume} ${nodeId}`)
    : volume
}

/** The copy may have more than is covered now, for example if a path has been excluded since. */
function narrowed(data: CheckpointData, now: Overlap | undefined): CheckpointData {
  if (!now?.scope) return data
  const { only, skipped } = data.scope ?? WHOLE_SCOPE
  const scope = {
    only: only.includes('') ? now.scope.only : only,
    skipped: [...new Set([...skipped, ...now.scope.skipped])],
  }
  return { ...data, name: (only.includes('') && now.coveredName) || data.name, scope }
}

function overlapNow(
  tx: ReadTx,
  stack: Stack,
  { data }: Checkpoint,
  volume: string,
): Overlap | undefined {
  const [stored] = tx.byName('volume', volume)
  const paths = {
    stack: nameOf(stack),
    services: servicesOf(tx, nameOf(stack)),
    exclude: stack.checkpointSettings?.exclude ?? [],
    volumes: data.map(each => each.volume),
  }
  return stored && overlapOf(tx, paths, stored)
}

/** Returns why the checkpoint cannot be restored now, or ''. */
export function restoreObstacle(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): string {
  return dataObstacle(tx, stack, checkpoint) || nodesObstacle(tx, checkpoint.data.map(usedCopy))
}

/** Like restoreObstacle(), but ignores the state of the nodes. */
export function dataObstacle(tx: ReadTx, stack: Stack, checkpoint: Checkpoint): string {
  const targets = restoreTargets(tx, stack, checkpoint, '')
  const obstacleOf = (target: CheckpointData, index: number): string => {
    const [volume] = tx.byName('volume', target.volume)
    const { copy = '', leftAt, transfer } = checkpoint.data[index] ?? {}
    if (isSetAside(checkpoint) && !leftAt && !tx.byName('volume', copy)[0])
      return missingCopyReason(tx, checkpoint, target, copy)
    if (volume?.move) return busyReason(volume)
    if (volume && hasPendingCleanup(volume))
      return `${target.name} is still being cleaned up after a move or restore`
    const user = tasksUsingAny(tx, [target.volume, copy], target.nodeId).find(
      task => !isOfStack(task, nameOf(stack)) || (task.oneOffSource && !isStepTask(task)),
    )
    if (user) return `${taskName(user)} is using ${target.name}; stop it first`
    const writer = overlapNow(tx, stack, checkpoint, target.volume)?.outsideWriter
    if (writer && target.scope?.only.length !== 0)
      return `${writer} can write to ${target.name}; remove that mount, or make it read-only`
    return movedReason(tx, { ...target, ...(transfer && { transfer }) })
  }
  return targets.map(obstacleOf).find(Boolean) ?? ''
}

/** Restoring the rest of a set-aside checkpoint would mix data from two points in time. */
function missingCopyReason(
  tx: ReadTx,
  { data }: Checkpoint,
  { name, volume, nodeId }: CheckpointData,
  copy: string,
): string {
  const isAwaited = tx
    .byName('volume', volume)[0]
    ?.leftovers.some(each => each.nodeId === nodeId && setAsideName(volume, each.moveId) === copy)
  const reason = isAwaited
    ? `the replaced data of ${name} is on node ${nodeNameOf(tx, nodeId)}, which has not set it aside yet; try again once the node is ready`
    : `volume ${copy} has been removed`
  const commands = [...new Set(data.map(each => each.copy))]
    .filter(each => tx.byName('volume', each).length > 0)
    .map(each => `skein volume restore --set-aside ${each}`)
  if (commands.length === 0) return reason
  return `${reason}; to restore only the other data, run: ${commands.join(' && ')}`
}

export function isOfStack({ serviceLabels }: Task, stack: string): boolean {
  return serviceLabels[STACK_LABEL] === stack
}

export function areHeld(tx: ReadTx, targets: readonly CheckpointData[]): boolean {
  return targets.every(({ volume }) => tx.byName('volume', volume)[0]?.restoringStack)
}

/** Keeps tasks, moves and backups away from the volumes. Those without a record get one. */
export function holdVolumes(
  tx: Tx,
  stack: string,
  targets: readonly CheckpointData[],
  { nowMs, newId }: { readonly nowMs: number; readonly newId: () => string },
): void {
  for (const target of targets) {
    const [stored] = tx.byName('volume', target.volume)
    if (stored) {
      const idle = mapBackups(stored, backup => cancelBackups(backup, nowMs))
      tx.update('volume', { ...idle, restoringStack: stack })
    } else tx.create('volume', { ...recordFor(tx, stack, target, newId()), restoringStack: stack })
  }
}

/** @param restoredAtMs when the volumes got other data, if they did */
export function releaseVolumes(
  tx: Tx,
  targets: readonly CheckpointData[],
  restoredAtMs?: number,
): void {
  for (const { volume: name, nodeId } of targets) {
    const [stored] = tx.byName('volume', name)
    if (!stored) continue
    const { restoringStack: _stack, ...volume } = stored
    tx.update('volume', restoredAtMs ? withExchangedData(volume, nodeId, restoredAtMs) : volume)
  }
}

function withExchangedData(volume: Volume, nodeId: string, nowMs: number): Volume {
  // An engine volume that was missing has been created again, without its mark.
  const marks = boundDirectory(volume) ? volume.marks : marksExcept(volume, nodeId)
  return { ...withRolledBackData(volume, nowMs), marks }
}

function recordFor(tx: ReadTx, stack: string, data: CheckpointData, id: string): Volume {
  const { volume: name, nodeId, slot, target } = data
  const [service] = tx.byName('service', data.service)
  const kept = { slot, nodeId, volumes: { [target]: name }, predatesRenewal: false }
  const [anonymous] = service ? volumesOfSlot(tx, { ...kept, service }) : []
  const spec = { annotations: { name, labels: { [STACK_LABEL]: stack } } }
  const copies = [{ nodeId, unclaimed: true }]
  return anonymous ?? make(v1.Volume, { id, owner: stack, spec, copies })
}

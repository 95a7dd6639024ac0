// All volumes that a task mounts must be on the same node, so they move together. Their tasks stop
// once, and one transaction commits or aborts the move for all of them.
import { v1, type Volume, type VolumeMove } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { mountedVolumes, serviceVolumes } from './mounted.ts'
import { tasksUsing } from './users.ts'

/** The state of the other volumes that are moving together with a volume. */
export interface CompanionVolumes {
  /**
   * The name of a volume that would prevent the tasks from running on the destination because it is
   * not part of the move. Empty if all volumes are being moved.
   */
  readonly staying: string
  /** Whether the tasks of any of these volumes have been told to stop. */
  readonly isSettling: boolean
  /** The combined copy state. Each flag is true only if it is true for every volume. */
  readonly all: CopyState
}

/** The leader's view of the progress in copying a volume. */
export interface CopyState {
  /** Whether the copy is nearly complete, with little data left to transfer. */
  readonly isCopied: boolean
  /**
   * Whether the volume is reserved on the destination node, so that containers that mount it can be
   * created there.
   */
  readonly isReserved: boolean
  /** Whether the latest copy pass is recent enough that few changes have accumulated since. */
  readonly isFresh: boolean
  /** Whether all data is on the new node. */
  readonly isSettled: boolean
}

/**
 * Returns the volume and all other volumes on the node that are mounted together with it, directly
 * or transitively.
 */
export function volumesTogether(tx: ReadTx, volume: Volume, nodeId: string): readonly Volume[] {
  const declared = tx.list('service').map(({ spec }) => serviceVolumes(spec))
  const reached = [volume]
  for (const each of reached) {
    const tasks = tasksUsing(tx, nameOf(each), nodeId)
    const mounted = tasks.map(task => mountedVolumes(task).map(({ name }) => name))
    const names = [...mounted, ...declared.filter(list => list.includes(nameOf(each)))].flat()
    for (const other of names.flatMap(name => tx.byName('volume', name)))
      if (!reached.some(({ id }) => id === other.id) && isOn(other, nodeId)) reached.push(other)
  }
  return reached
}

/** Returns the other volumes that belong to the same move and are still being moved. */
export function movingWith(tx: ReadTx, { together, toNodeId }: VolumeMove): readonly Volume[] {
  return together
    .flatMap(id => tx.get('volume', id) ?? [])
    .filter(({ move }) => move?.toNodeId === toNodeId)
}

/**
 * @param copyOf a function that returns the copy state of a volume move, or undefined if the move
 * has not started
 */
export function companionsOf(
  tx: ReadTx,
  move: VolumeMove,
  copyOf: (moveId: string) => CopyState | undefined,
): CompanionVolumes {
  const moving = movingWith(tx, move)
  const staying = move.together
    .flatMap(id => tx.get('volume', id) ?? [])
    .find(volume => !moving.includes(volume) && !isOn(volume, move.toNodeId))
  const isSettling = ({ move: other }: Volume): boolean =>
    other?.phase === v1.VolumeMove.Phase.SETTLING
  const copies = moving.map(volume => copyOf(volume.move?.id ?? ''))
  const all = (state: keyof CopyState): boolean => copies.every(copy => copy?.[state] === true)
  return {
    staying: staying ? nameOf(staying) : '',
    isSettling: moving.some(isSettling),
    all: {
      isCopied: all('isCopied'),
      isReserved: all('isReserved'),
      isFresh: all('isFresh'),
      isSettled: all('isSettled'),
    },
  }
}

/** Whether the node has a copy of the volume that is marked as claimed (in use). */
export const isOn = ({ copies }: Volume, nodeId: string): boolean =>
  copies.some(copy => copy.nodeId === nodeId && !copy.unclaimed)

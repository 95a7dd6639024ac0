// Adapts volume moves, restores and backups to waitForOperation().
import {
  v1,
  type Volume,
  type VolumeBackup,
  type VolumeMove,
  WaitReason,
} from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { setAsideName } from '../../services/data/set-aside.ts'
import { backupState } from '../backup/operation.ts'
import type { Api } from '../connection.ts'
import { Failure } from '../failure.ts'
import { backupsOf } from '../../services/backup/destinations.ts'
import { backupWarning } from '../../services/backup/mode.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { elapsedText } from '../output/ago.ts'
import { bytesText } from '../output/pretty.ts'
import { type OperationState, percentOf, type WatchedOperation } from '../wait/operation.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { directoryNotes } from './companions.ts'

/** Watches a volume move. The result is a one-line summary. Fails if the data was not moved. */
export function volumeMove(
  api: Api,
  initial: Volume,
  names: NodeNameLookup,
): WatchedOperation<string> {
  const name = displayName(initial)
  return {
    name,
    continues: `volume ${name} is still moving`,
    next: [`skein volume move --cancel ${name}`],
    async poll() {
      const volume = await currentVolume(api, initial)
      const { move } = volume
      if (move && move.id === initial.move?.id) return moveProgress(move, names)
      return { result: moveResult(volume, names) }
    },
  }
}

/** Watches a restore into a new volume. The volume is removed if the restore fails. */
export function volumeRestore(api: Api, initial: Volume): WatchedOperation<void> {
  const name = displayName(initial)
  return {
    name,
    continues: `volume ${name} is still being restored`,
    next: [`skein volume restore --cancel ${name}`],
    async poll() {
      const { move } = await currentVolume(api, initial)
      if (!move) return { result: undefined }
      if (move.error === '') return { note: 'restoring' }
      await api.control.cancelVolumeMove({ id: initial.id })
      throw new Failure(`failed to restore volume ${name}`, { why: [move.error] })
    },
  }
}

/**
 * Watches an in-place volume restore. The result reports which snapshot was restored and where the
 * previous data is stored.
 */
export function volumeReplacement(api: Api, initial: Volume): WatchedOperation<readonly string[]> {
  const name = displayName(initial)
  const { id = '', restore } = initial.move ?? {}
  return {
    name,
    continues: `volume ${name} is still being restored`,
    next: [`skein volume restore --cancel ${name}`],
    async poll() {
      const { move, lastMove } = await currentVolume(api, initial)
      if (move?.id === id) return { note: 'restoring' }
      if (lastMove?.id !== id)
        throw new Failure(
          `cannot determine the result: volume ${name} has since been moved or restored again`,
        )
      const { error, fromNodeId, toNodeId, snapshot } = lastMove
      if (error !== '')
        throw new Failure(`failed to restore volume ${name}; its data is unchanged`, {
          why: [error],
        })
      const names = new NodeNameLookup((await api.control.listNodes({})).nodes)
      const [from, aside] = [names.of(fromNodeId), setAsideName(name, id)]
      const source = restore?.setAside ?? `snapshot ${snapshot.slice(0, 8)}`
      const result = [`volume ${name} was restored on ${names.of(toNodeId)} from ${source}`]
      const kept = `the replaced data is kept on ${from} as volume ${aside}`
      const fate = restore?.discard
        ? `${kept} until the tasks are healthy`
        : `${kept}; to put it back, run: skein volume restore --set-aside ${aside}`
      const note =
        directoryNotes(initial, names, true)[0] ??
        (restore?.homeLost === true
          ? `if ${from} comes back online, its data will be kept as volume ${aside}`
          : !restore?.stack && fate)
      return { result: note ? [...result, note] : result }
    },
  }
}

/** Watches a volume backup. The result is a one-line summary. */
export function volumeBackup(api: Api, initial: Volume, runId: string): WatchedOperation<string> {
  const withRun = (volume: Volume): VolumeBackup | undefined =>
    backupsOf(volume).find(({ requests }) => requests.some(({ id }) => id === runId))
  const requested = withRun(initial) ?? initial.backup
  const name = displayName(initial)
  return {
    name,
    continues: `volume ${name} is still being backed up`,
    next: [`skein volume backup --cancel ${name}`],
    async poll() {
      const { volumes, users } = await api.control.listVolumes({ selection: { ids: [initial.id] } })
      const volume = requireVolume(volumes, initial)
      const same = backupsOf(volume).find(each => each.repository === requested?.repository)
      const backup = withRun(volume) ?? same ?? null
      const state = backupState(name, requested, backup, runId)
      if (!('result' in state)) {
        if (volume.move) return { wait: waitOf(WaitReason.WAIT_BACKUP_MOVE, { subject: name }) }
        if ('wait' in state) return state
        const wait = users.find(({ volumeId }) => volumeId === volume.id)?.backupWait
        return wait ? { wait } : state
      }
      const { snapshot, repository, totalBytes, addedBytes } = state.result
      const sizes = `${bytesText(totalBytes)} (${bytesText(addedBytes)} new)`
      const copies = repository === backup?.repository ? backup.copies : 0
      const rest =
        copies > 1 ? `; 1 of ${copies} copies done, the rest continue in the background` : ''
      const warning = backupWarning(state.result)
      return {
        result: `${snapshot} in ${repository}: ${sizes}; verified${rest}${warning && `; ${warning}`}`,
      }
    },
  }
}

/** Fetches the volume's current state. @throws Failure if the volume has been removed */
export async function currentVolume(api: Api, initial: Volume): Promise<Volume> {
  const { volumes } = await api.control.listVolumes({ selection: { ids: [initial.id] } })
  return requireVolume(volumes, initial)
}

function requireVolume(volumes: readonly Volume[], initial: Volume): Volume {
  const volume = volumes.find(({ id }) => id === initial.id)
  if (!volume) throw new Failure(`volume ${displayName(initial)} was removed during the operation`)
  return volume
}

export function moveResult(volume: Volume, names: NodeNameLookup): string {
  const name = displayName(volume)
  if (!volume.lastMove) throw new Failure(`volume ${name} is not being moved`)
  const { fromNodeId, toNodeId, error, totalBytes, settlingMs } = volume.lastMove
  if (error !== '')
    throw new Failure(`failed to move volume ${name}; it remains on ${names.of(fromNodeId)}`, {
      why: [error],
    })
  const pause = elapsedText(settlingMs)
  return `${name} moved to ${names.of(toNodeId)}: ${bytesText(totalBytes)}, task downtime ${pause} plus start time`
}

export function moveProgress(move: VolumeMove, names: NodeNameLookup): OperationState<never> {
  const { copiedBytes, totalBytes, phase, toNodeId } = move
  if (phase === v1.VolumeMove.Phase.SETTLING)
    return { note: 'stopping tasks and copying the final changes', percent: 100 }
  if (move.wait && move.groupWait) return { wait: move.wait, percent: 100 }
  const sizes = totalBytes === 0 ? '' : `: ${bytesText(copiedBytes)} of ${bytesText(totalBytes)}`
  return { note: `to ${names.of(toNodeId)}${sizes}`, percent: percentOf(copiedBytes, totalBytes) }
}

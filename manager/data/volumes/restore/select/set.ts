// Selects the backups for an in-place restore. Volumes that tasks mount together are only
// consistent with each other if they are restored from the same backup set.
import type { Volume, VolumeRestore } from '../../../../../proto/index.ts'
import { nameOf } from '../../../../state/store/kinds.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { type BackupSource, backupSources } from '../../backup/sources.ts'
import { backupMode } from '../../../../../services/backup/mode.ts'
import { CLUSTER_REPOSITORY } from '../../../../../services/backup/repository.ts'
import { volumeTitle } from '../../../../../services/data/volume-title.ts'
import { defaultBackups, isLatest, type ListedBackup, restoredData } from './data.ts'
import type { RestorePlan } from '../begin.ts'
import {
  ACCEPTED_AS_LIVE,
  MAY_BE_INCONSISTENT,
} from '../../../../../services/backup/inconsistent.ts'

type BackupRef = Pick<BackupSource, 'snapshot' | 'holderId' | 'setId' | 'torn'>

export interface BackupSelection {
  /** The requested volume and the volumes that are restored with it. */
  readonly volumes: readonly Volume[]
  /**
   * Volumes that are mounted by the same tasks as the restored volumes but are not being restored
   * themselves.
   */
  readonly left: readonly Volume[]
  readonly warnings: readonly string[]
  /** Returns the backups by volume ID, preferring copies that are stored on the given node. */
  snapshotsFor(nodeId: string): NonNullable<RestorePlan['snapshots']>
}

/**
 * @param together the volumes that are mounted together, starting with the requested volume
 * @param request.isElsewhere whether the data is being restored on a different node, in which case
 * the tasks need all of their volumes there
 * @param request.listed backups by volume name, newest first. Defaults to the backups recorded in
 * the store.
 */
export function selectBackups(
  tx: ReadTx,
  together: readonly Volume[],
  request: {
    readonly restore: VolumeRestore
    readonly isForeign: boolean
    readonly isElsewhere: boolean
    readonly listed: ReadonlyMap<string, readonly ListedBackup[]>
    /** A new random ID. */
    readonly id: string
  },
): BackupSelection {
  const { restore, isForeign, isElsewhere, listed } = request
  const listedOf = (volume: Volume) =>
    listed.get(volume === together[0] ? restore.volume : nameOf('volume', volume))
  const knownOf = (volume: Volume, isDefault: boolean): readonly BackupRef[] => {
    const all = listedOf(volume)
    if (!all) return isForeign ? [] : recorded(tx, volume)
    const eligible = isDefault ? defaultBackups(nameOf('volume', volume), all, volume) : all
    return eligible.map(({ id, setId, holderId, torn }) => ({
      snapshot: id,
      setId,
      holderId,
      ...(torn && { torn }),
    }))
  }
  const [first, ...others] = together.map((volume, at) => ({
    volume,
    known: knownOf(volume, at === 0 && isLatest(restore)),
  }))
  const own = first?.known ?? []
  // An interrupted run may have verified the backups of only some volumes.
  const latestSets = [...new Set(own.map(({ setId }) => setId))].slice(0, 2)
  const matching = own.filter(({ snapshot, setId }) =>
    isLatest(restore) ? latestSets.includes(setId) : isSame(snapshot, restore.snapshot),
  )
  const sharing = ({ setId }: BackupRef): number =>
    others.filter(({ known }) => inSet(known, setId).length > 0).length
  const [chosen] = matching.toSorted((a, b) => sharing(b) - sharing(a))
  const setId = chosen?.setId ?? ''
  const members = others.flatMap(({ volume, known }) => {
    const set = inSet(known, setId)
    if (set.length > 0) return { volume, known: set, isInSet: true }
    if (!chosen || !isElsewhere || known.length === 0) return []
    const latest = knownOf(volume, true)
    // The user must choose that volume's backup, which takes a restore of its own.
    const isAccepted =
      backupMode(volume.backup ?? {}) === 'live' && latest.every(({ torn }) => torn)
    const isDoubtful = latest[0]?.torn && !isAccepted
    return isDoubtful ? [] : { volume, known: latest, isInSet: false }
  })
  const left = others
    .map(({ volume }) => volume)
    .filter(volume => !members.some(member => member.volume === volume))
  // If the repository was not read, the node selects the newest backup of a single volume. After a
  // cluster restore, the store may have no record of that backup. The node also rejects an ID
  // prefix that matches several backups.
  const isListed = listed.size > 0 && isLatest(restore)
  const isPinned = chosen && (isListed || members.length > 0 || chosen.holderId !== '')
  const pinned = setId === '' ? matching.slice(0, 1) : inSet([...matching, ...own], setId)
  const all = [
    ...(first
      ? [{ volume: first.volume, known: isPinned ? pinned : [{ ...restore, setId }] }]
      : []),
    ...members,
  ]
  const titleOf = (volume: Volume): string => volumeTitle(volume, tx.list('service'))
  const name = first && titleOf(first.volume)
  const consequence = isElsewhere
    ? 'its tasks will stay pending until it is also restored'
    : 'its data is unchanged'
  return {
    volumes: all.map(({ volume }) => volume),
    left,
    warnings: [
      ...members.map(({ volume, isInSet }) =>
        isInSet
          ? `volume ${titleOf(volume)} is also being restored because it was backed up together with ${name}`
          : `volume ${titleOf(volume)} is also being restored, but its backup was taken at a different time than the backup of ${name}`,
      ),
      ...members
        .filter(({ known, isInSet }) => !isInSet && known[0]?.torn)
        .map(
          ({ volume }) =>
            `the backup of volume ${nameOf('volume', volume)} ${MAY_BE_INCONSISTENT}, ${ACCEPTED_AS_LIVE}`,
        ),
      ...left.map(
        volume =>
          `volume ${titleOf(volume)} is mounted together with ${name} but is not being restored; ${consequence}`,
      ),
    ],
    snapshotsFor: nodeId =>
      new Map(
        all.flatMap(({ volume, known }) => {
          const newest = known.filter(each => each.setId === known[0]?.setId)
          const backup = newest.find(({ holderId }) => holderId === nodeId) ?? newest[0]
          if (!backup) return []
          const data = restoredData(restore, backup.snapshot, listedOf(volume), request.id)
          const { torn: _, ...reference } = backup
          return [[volume.id, { ...reference, ...data }] as const]
        }),
      ),
  }
}

/** Returns the latest backups recorded in the store, newest first. */
function recorded(tx: ReadTx, volume: Volume): readonly BackupRef[] {
  const { backup } = volume
  if (backup?.repository === CLUSTER_REPOSITORY) return backupSources(tx, volume)
  return backup?.snapshot
    ? [
        {
          snapshot: backup.snapshot,
          setId: backup.setId,
          holderId: '',
          ...(backup.torn && { torn: true }),
        },
      ]
    : []
}

const inSet = (backups: readonly BackupRef[], setId: string): readonly BackupRef[] =>
  backups.filter(backup => setId !== '' && backup.setId === setId)

/** Compares two snapshot IDs, either of which may be abbreviated. */
const isSame = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a)

// Records that earlier releases stored with fewer fields, or kept for longer.
import type { MovingRoute, PathCopy, VolumeBackup } from '../../proto/index.ts'
import { claimedPaths } from '../../services/data/selections.ts'
import { backupsOf, mapBackups } from '../../services/backup/destinations.ts'
import { isDesired, isStandalone } from '../../services/task/task.ts'
import { LATEST } from '../cluster-backup/restore/backups.ts'
import { withFileCopy } from '../data/paths/stored-files.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { OldShape } from './old-shape.ts'

/** A backup of 0.2 has no set ID, and its snapshot ID may be outdated after a cluster restore. */
export const BACKUP_WITHOUT_SET: OldShape<'volume'> = {
  kind: 'volume',
  matches: volume => backupsOf(volume).some(lacksSet),
  convert: volume =>
    mapBackups(volume, backup => (lacksSet(backup) ? { ...backup, snapshot: LATEST } : backup)),
}

/** Before 0.4, nodes reported only two of their listeners. The others count as defaults. */
export const NODE_WITHOUT_LISTENERS: OldShape<'node'> = {
  kind: 'node',
  matches: ({ description }) =>
    description !== null && Object.keys(description.listeners).length === 0,
  convert(node) {
    if (!node.description) return node
    const { apiAddress, metricsAddress } = node.description
    const anyHost = (address: string): string => address.replace(/^.*:/, ':')
    const listeners = {
      'volume-listen': ':2378',
      ...(metricsAddress !== '' && { 'metrics-listen': anyHost(metricsAddress) }),
      ...(apiAddress !== '' && { listen: anyHost(apiAddress), 'api-listen': ':2443' }),
    }
    return { ...node, description: { ...node.description, listeners } }
  },
}

/** Before 0.5, a task that was stopped ahead of its successor had only the reason for users. */
export const STOP_WITHOUT_CAUSE: OldShape<'task'> = {
  kind: 'task',
  matches: ({ leaving }) => Boolean(leaving?.stopFirst && !leaving.stopFirstCause),
  convert: task => ({
    ...task,
    leaving: task.leaving && { ...task.leaving, stopFirstCause: 'unknown' },
  }),
}

/** Release 0.4 did not record that a container writes to a copy of a file from another host. */
export const UNRECORDED_FILE_COPY: OldShape<'path'> = {
  kind: 'path',
  matches: ({ id, copies }, tx) => copies.some(copy => withWrittenFile(tx, id, copy) !== copy),
  convert: (record, tx) => ({
    ...record,
    copies: record.copies.map(copy => withWrittenFile(tx, record.id, copy)),
  }),
}

/** Release 0.5 kept the record of a move after the service had left the route's port. */
export const FINISHED_ROUTE_MOVE: OldShape<'service'> = {
  kind: 'service',
  matches: ({ movingRoutes }) => movingRoutes.some(isFinishedMove),
  convert: service => ({
    ...service,
    movingRoutes: service.movingRoutes.filter(move => !isFinishedMove(move)),
  }),
}

function lacksSet({ setId, snapshot }: VolumeBackup): boolean {
  return setId === '' && snapshot !== '' && snapshot !== LATEST
}

/** Returns the same object if there is nothing to record. */
function withWrittenFile(tx: ReadTx, path: string, copy: PathCopy): PathCopy {
  if (copy.fileDigest || copy.users.length === 0) return copy
  const writer = tx
    .tasksOnNode(copy.nodeId)
    .filter(task => isStandalone(task) && isDesired(task))
    .find(task => claimedPaths(task).some(bound => bound.path === path))
  return writer ? withFileCopy(copy, writer, path) : copy
}

function isFinishedMove({ handedOver, lastVersion }: MovingRoute): boolean {
  return handedOver && lastVersion > 0
}

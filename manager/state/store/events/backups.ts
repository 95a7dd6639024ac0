// The events of volume and cluster backups.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { backupsOf, destinationName } from '../../../../services/backup/destinations.ts'
import type { EventSink, EventSubject } from './sink.ts'

/** If the volume has several destinations, each event's detail starts with the destination. */
export function emitVolumeBackupEvents(
  before: Volume | undefined,
  after: Volume,
  subject: EventSubject,
  to: EventSink,
): void {
  for (const backup of backupsOf(after)) {
    const earlier = before && backupsOf(before).find(each => each.repository === backup.repository)
    const destination = after.otherBackups.length > 0 ? destinationName(after, backup) : ''
    emitBackupEvents(earlier, backup, subject, to, destination)
  }
  const isMoveStart = after.move !== null && before?.move === null
  if (isMoveStart && backupsOf(after).some(({ runId }) => runId !== ''))
    to.tell(subject, 'backup-postponed', { detail: 'until the move ends' })
}

export function emitBackupEvents(
  before: VolumeBackup | null | undefined,
  { runId, error, succeededAtMs, late, requests, copiesError, damage }: VolumeBackup,
  subject: EventSubject,
  to: EventSink,
  destination = '',
): void {
  const detailOf = (text: string) => ({ detail: [destination, text].filter(Boolean).join(': ') })
  if (late && before?.late !== true) to.tell(subject, 'backup-late', detailOf(error))
  if (copiesError !== (before?.copiesError ?? ''))
    to.tell(
      subject,
      copiesError ? 'backup-copies-missing' : 'backup-copies-complete',
      detailOf(copiesError),
    )
  for (const { nodeId, atMs, detail } of damage)
    if (!before?.damage.some(each => each.nodeId === nodeId && each.atMs === atMs))
      to.tell(subject, 'backup-damaged', detailOf(detail))
  if (!before || before.runId === '') return
  // A snapshot can be recorded before its run ends. Other results are known only at the end.
  if (runId === before.runId && succeededAtMs > before.succeededAtMs)
    to.tell(subject, 'backup', detailOf(''))
  if (runId !== '') return
  const extra = requests.find(({ id, extra }) => id === before.runId && extra !== null)
  if (extra)
    to.tell(subject, extra.error === '' ? 'backup' : 'backup-failed', { detail: extra.error })
  else if (error !== '') to.tell(subject, 'backup-failed', detailOf(error))
  else if (succeededAtMs !== before.succeededAtMs) to.tell(subject, 'backup', detailOf(''))
}

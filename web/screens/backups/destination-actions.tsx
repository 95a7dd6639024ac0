// Dialogs that start, cancel and end the backups of a volume to one of its destinations.
import { Archive } from 'lucide-preact'
import type { Volume, VolumeBackup } from '../../../proto/index.ts'
import { defaultBackup, destinationName } from '../../../services/model/backup-destinations.ts'
import { UNUSED_BACKUP_DAYS } from '../../../services/model/backup-holders.ts'
import { CLUSTER_REPOSITORY } from '../../../services/model/backup-repository.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { control } from '../../live/call.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { StackNotice } from '../../parts/deploy-notice.tsx'
import { useDraft } from '../../parts/inputs.tsx'
import { destinationText, NewRepositoryInput } from './schedule.tsx'
import { destinationFlag, volumeCommand, volumeRequest } from './schedule-form.ts'
import { titleOf } from '../volumes/volume-parts.tsx'

export interface DestinationProps {
  readonly volume: Volume
  readonly backup: VolumeBackup
}

export function BackUpNow({
  volume,
  backup = defaultBackup(volume),
  isPrimary = false,
}: {
  readonly volume: Volume
  readonly backup?: VolumeBackup | null
  readonly isPrimary?: boolean
}) {
  const name = nameOf(volume)
  const { form, fields, reset } = useDraft({ newRepository: false })
  const { newRepository } = form
  if (!backup) return null
  return (
    <Action
      label="Back up…"
      title={`Back up ${titleOf(volume)}`}
      isPrimary={isPrimary}
      {...(isPrimary && { icon: Archive })}
      command={commandLine(
        'skein volume backup',
        { '--to': destinationFlag(volume, backup), '--new-repository': newRepository },
        name,
      )}
      run={async () => {
        await control.backupVolume({
          id: volume.id,
          settings: null,
          update: { fields: [], newRepository, destination: destinationName(volume, backup) },
        })
        reset()
        return `${titleOf(volume)}: backup started`
      }}
    >
      <p>Destination: {destinationText(backup.repository, name)}. The schedule is not changed.</p>
      <NewRepositoryInput error={backup.error} {...fields.newRepository} />
    </Action>
  )
}

export function CancelBackup({ volume, backup }: DestinationProps) {
  const name = nameOf(volume)
  return (
    <Action
      label="Cancel backup…"
      title={`Cancel the backup of ${titleOf(volume)}`}
      command={commandLine(
        'skein volume backup --cancel',
        { '--to': destinationFlag(volume, backup) },
        name,
      )}
      run={async () => {
        await control.cancelVolumeBackup({
          id: volume.id,
          destination: destinationName(volume, backup),
        })
        return `${titleOf(volume)}: backup cancelled`
      }}
    >
      <p>
        Volumes that are backed up together with this one are cancelled too. Earlier backups and the
        schedule are not affected.
      </p>
      {!backup.manual && <StackNotice stack={volume.policyStack} />}
    </Action>
  )
}

export function RemoveSchedule({ volume, backup }: DestinationProps) {
  return (
    <Action
      label="Remove schedule…"
      title={`Stop the scheduled backups of ${titleOf(volume)}`}
      isDangerous
      command={volumeCommand(volume, backup, { everyMs: 0 })}
      run={async () => {
        await control.backupVolume(volumeRequest(volume, backup, { everyMs: 0 }))
        return `${titleOf(volume)}: schedule removed`
      }}
    >
      <p>
        The volume is backed up one last time, and after that only on request. You can still restore
        its backups.
      </p>
      {!backup.manual && <StackNotice stack={volume.policyStack} />}
    </Action>
  )
}

export function RemoveDestination({ volume, backup }: DestinationProps) {
  const [name, destination] = [nameOf(volume), destinationName(volume, backup)]
  return (
    <Action
      label="Remove destination…"
      title={`Stop backing up ${titleOf(volume)} to ${destination}`}
      isDangerous
      command={commandLine('skein volume backup', { '--remove': destination }, name)}
      run={async () => {
        const request = { id: volume.id, destination }
        await control.removeBackupDestination(request)
        return `${titleOf(volume)}: destination removed`
      }}
    >
      <p>
        {backup.repository === CLUSTER_REPOSITORY
          ? `The backups on other nodes are deleted after ${UNUSED_BACKUP_DAYS} days.`
          : 'The existing backups stay in the repository.'}{' '}
        The other destinations are not affected.
      </p>
    </Action>
  )
}

// Dialogs that start, cancel and end the backups of a volume or stack to one destination.
import { Archive } from 'lucide-preact'
import type { Volume, VolumeBackup } from '../../../proto/index.ts'
import {
  defaultBackup,
  destinationName,
  isStackOnly,
} from '../../../services/backup/destinations.ts'
import { UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY } from '../../../services/backup/repository.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { StackNotice } from '../../parts/deploy-notice.tsx'
import { useDraft } from '../../parts/inputs.tsx'
import { destinationText, NewRepositoryInput } from './schedule.tsx'
import { backUp, declaringStack, ownerName, ownerTitle, removeDestination } from './owner.ts'
import {
  destinationFlag,
  isStack,
  type Owner,
  ownerCommand,
  settingsCommand,
} from './schedule-form.ts'
import { titleOf } from '../volumes/volume-parts.tsx'

export interface DestinationProps {
  readonly volume: Volume
  readonly backup: VolumeBackup
}

interface OwnerProps {
  readonly owner: Owner
  readonly backup: VolumeBackup
}

export function BackUpNow({
  owner,
  backup = defaultBackup(owner),
  error = backup?.error ?? '',
  isPrimary = false,
}: {
  readonly owner: Owner
  readonly backup?: VolumeBackup | null
  /** Why the last backup failed. */
  readonly error?: string
  readonly isPrimary?: boolean
}) {
  const { form, fields } = useDraft({ newRepository: false })
  const { newRepository } = form
  if (!backup) return null
  const flags = { '--to': destinationFlag(owner, backup), '--new-repository': newRepository }
  return (
    <Action
      label="Back up…"
      title={`Back up ${ownerTitle(owner)}`}
      isPrimary={isPrimary}
      {...(isPrimary && { icon: Archive })}
      command={ownerCommand(owner, flags)}
      run={async () => {
        await backUp(owner, backup, null, { newRepository })
        return `${ownerTitle(owner)}: backup started`
      }}
    >
      <p>
        Destination: {destinationText(backup.repository, backup.repositoryName ?? ownerName(owner))}
        . The schedule is not changed.
        {isStackOnly(backup) && ` All volumes of stack ${backup.stackSet?.stack} are backed up.`}
      </p>
      <NewRepositoryInput error={error} {...fields.newRepository} />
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

export function RemoveSchedule({ owner, backup }: OwnerProps) {
  if (isStackOnly(backup)) return null
  return (
    <Action
      label="Remove schedule…"
      title={`Stop the scheduled backups of ${ownerTitle(owner)}`}
      isDangerous
      command={settingsCommand(owner, backup, { everyMs: 0 })}
      run={async () => {
        await backUp(owner, backup, { everyMs: 0 })
        return `${ownerTitle(owner)}: schedule removed`
      }}
    >
      <p>
        The {isStack(owner) ? 'stack' : 'volume'} is backed up one last time, and after that only on
        request{backup.stackSet && ` and with stack ${backup.stackSet.stack}`}. You can still
        restore its backups.
      </p>
      <StackNotice stack={declaringStack(owner, backup)} />
    </Action>
  )
}

export function RemoveDestination({ owner, backup }: OwnerProps) {
  const destination = destinationName(owner, backup)
  // The volume keeps a destination for as long as its stack has it.
  if (backup.stackSet) return <RemoveSchedule owner={owner} backup={backup} />
  return (
    <Action
      label="Remove destination…"
      title={`Stop backing up ${ownerTitle(owner)} to ${destination}`}
      isDangerous
      command={ownerCommand(owner, { '--remove': destination })}
      run={async () => {
        await removeDestination(owner, destination)
        return `${ownerTitle(owner)}: destination removed`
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

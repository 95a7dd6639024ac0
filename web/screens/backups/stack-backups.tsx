// The part of a stack's page that sets up, takes, lists and restores the stack's backups.
import type { BackupTarget, VolumeBackup } from '../../../proto/index.ts'
import {
  backupsOf,
  destinationName,
  isStackOnly,
  MAX_DESTINATIONS,
} from '../../../services/backup/destinations.ts'
import { control } from '../../live/call.ts'
import { isSealedCopy } from '../../live/copies.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { now } from '../../live/store.ts'
import { DialogButton } from '../../parts/action.tsx'
import { Facts } from '../../parts/facts.tsx'
import { Section } from '../../parts/section.tsx'
import { titleOf } from '../volumes/volume-parts.tsx'
import {
  BackUpNow,
  CancelBackup,
  RemoveDestination,
  RemoveSchedule,
} from './destination-actions.tsx'
import { ownerName, type StackMember, stackMembers, stackOwner } from './owner.ts'
import { mayRestoreFrom } from './restore.tsx'
import { AgeBadge, Outcome, Snapshots } from './results.tsx'
import { destinationText, ScheduleBackups } from './schedule.tsx'
import type { StackOwner } from './schedule-form.ts'
import { StackRestoreDialog } from './stack-restore.tsx'
import { backupUrgency, modeSummary, scheduleSummary } from './status.ts'

interface StackProps {
  readonly stack: StackOwner
  readonly targets: readonly BackupTarget[]
}

export function StackBackups({
  name,
  targets,
  hasData,
}: Pick<StackProps, 'targets'> & { readonly name: string; readonly hasData: boolean }) {
  const stack = stackOwner(name)
  if (!stack || isSealedCopy(name) || !(hasData || stack.backup)) return null
  if (!stack.backup)
    return (
      <Section
        title="Stack backups"
        actions={may('deploy', name) && <ScheduleBackups owner={stack} targets={targets} />}
      >
        <p class="soft">A stack’s backup has all of its local data as of one instant.</p>
      </Section>
    )
  return (
    <>
      {backupsOf(stack).map(backup => (
        <Destination key={backup.repository} stack={stack} backup={backup} targets={targets} />
      ))}
    </>
  )
}

function Destination({ stack, backup, targets }: StackProps & { readonly backup: VolumeBackup }) {
  const [name, repository] = [ownerName(stack), destinationName(stack, backup)]
  const members = stackMembers(name, repository)
  const status = representative(members)
  const all = backupsOf(stack)
  const actions = (
    <>
      {status?.backup.runId ? (
        <CancelBackup {...status} />
      ) : (
        <BackUpNow owner={stack} backup={backup} error={status?.backup.error ?? ''} />
      )}
      <ScheduleBackups owner={stack} backup={backup} targets={targets} />
      {backup === all.at(-1) && all.length < MAX_DESTINATIONS && (
        <ScheduleBackups owner={stack} backup={null} targets={targets} />
      )}
      {all.length > 1 ? (
        <RemoveDestination owner={stack} backup={backup} />
      ) : (
        backup.everyMs > 0 && <RemoveSchedule owner={stack} backup={backup} />
      )}
    </>
  )
  const sum = (field: 'readBytes' | 'totalBytes'): number =>
    members.reduce((total, each) => total + each.backup[field], 0)
  const sizes = { readBytes: sum('readBytes'), totalBytes: sum('totalBytes') }
  const titles = members.map(({ volume }) => titleOf(volume)).toSorted()
  return (
    <Section
      title={all.length > 1 ? `Stack backups to ${repository}` : 'Stack backups'}
      actions={may('deploy', name) && actions}
    >
      <Facts
        facts={[
          ['Last backup', status && <AgeBadge backup={status.backup} />],
          ['Last result', status && <Outcome backup={{ ...status.backup, ...sizes }} />],
          ['Schedule', scheduleSummary(backup)],
          ['Destination', destinationText(backup.repository, name)],
          ['Secret', backup.secret],
          ['Containers', modeSummary(backup)],
          ['Includes', titles.join(', ') || 'No data yet'],
          ['Excludes', stack.exclude.join(', ')],
        ]}
      />
      {may('deploy', name) && members.length > 0 && mayRestoreFrom(backup) && (
        <AvailableSets
          name={name}
          repository={repository}
          at={members.map(each => each.backup.snapshot).join()}
        />
      )}
    </Section>
  )
}

/** The results are stored on the volumes. One with its own schedule also has those of its runs. */
function representative(members: readonly StackMember[]): StackMember | undefined {
  const rank = ({ backup }: StackMember): number =>
    (isStackOnly(backup) ? 0 : 10) + (backup.runId ? -1 : backupUrgency(backup, now.value))
  return members.toSorted((a, b) => rank(a) - rank(b))[0]
}

/** @param at a value whose change reloads the list */
function AvailableSets({ at, ...source }: Readonly<Record<'name' | 'repository' | 'at', string>>) {
  const query = useQuery(() => control.listStackBackups(source), [at])
  return (
    <Snapshots
      query={query}
      action={({ id }) => (
        <DialogButton
          label="Restore…"
          isDangerous
          dialog={close => <StackRestoreDialog {...source} snapshot={id} close={close} />}
        />
      )}
    />
  )
}

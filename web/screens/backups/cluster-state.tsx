// The backups of the cluster state: services, secrets, users and keys.
import { useState } from 'preact/hooks'
import type { VolumeBackup } from '../../../proto/index.ts'
import { STATE_REPOSITORY } from '../../../services/backup/repository.ts'
import { control } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { cluster } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { Facts } from '../../parts/facts.tsx'
import { SelectInput, useDraft } from '../../parts/inputs.tsx'
import { Section } from '../../parts/section.tsx'
import './cluster-state.css'
import { RepositoryInputs, useRepositoryDraft } from './repository-inputs.tsx'
import { AgeBadge, Outcome, Snapshots } from './results.tsx'
import {
  CUSTOM,
  destinationText,
  IntervalInputs,
  NewRepositoryInput,
  UNCHANGED,
} from './schedule.tsx'
import {
  type ScheduleDestination,
  clusterCommand,
  commonSettings,
  scheduleFormOf,
  settingsRequest,
} from './schedule-form.ts'
import { scheduleSummary } from './status.ts'

export function ClusterState() {
  const backup = cluster.value?.backup ?? null
  const [isListed, setListed] = useState(false)
  return (
    <Section
      title="Cluster state"
      actions={
        <>
          {backup && <BackUpCluster backup={backup} />}
          <ScheduleCluster backup={backup} />
          {backup && backup.everyMs > 0 && <RemoveClusterSchedule />}
        </>
      }
    >
      <Facts
        facts={[
          ['Contents', 'Services, stacks, networks, secrets, users and keys, but no volume data'],
          ['Last backup', <AgeBadge key="age" backup={backup} />],
          ['Last result', backup && <Outcome backup={backup} />],
          ['Schedule', backup && scheduleSummary(backup)],
          ['Destination', backup && destinationText(backup.repository, STATE_REPOSITORY)],
          ['Secret', backup?.secret],
        ]}
      />
      {backup && backup.succeededAtMs > 0 && (
        <details class="cluster-backups" onToggle={event => setListed(event.currentTarget.open)}>
          <summary>Available backups</summary>
          {isListed && <ClusterSnapshots backup={backup} />}
        </details>
      )}
    </Section>
  )
}

function ClusterSnapshots({ backup }: { readonly backup: VolumeBackup }) {
  const query = useQuery(() => control.listClusterBackups({}), [backup.snapshot])
  return (
    <>
      {query.data?.warnings.map(text => (
        <p key={text} class="error">
          Warning: {text}
        </p>
      ))}
      <Snapshots query={query} />
      <p class="soft">
        To restore one of these backups, run <code>skein cluster restore</code> on a new host.
      </p>
    </>
  )
}

function ScheduleCluster({ backup }: { readonly backup: VolumeBackup | null }) {
  const options = [
    ...(backup
      ? [[UNCHANGED, `${destinationText(backup.repository, STATE_REPOSITORY)} (current)`] as const]
      : []),
    [CUSTOM, backup ? 'Another directory or bucket' : 'A directory or bucket'] as const,
  ]
  const initial = scheduleFormOf(backup)
  const { form, fields, reset } = useDraft({ ...initial, to: options[0]?.[0] ?? CUSTOM })
  const isCustom = form.to === CUSTOM
  const custom = useRepositoryDraft('backup-cluster', isCustom)
  const destination: ScheduleDestination = isCustom ? custom.destination : {}
  const settings = commonSettings(form, destination)
  return (
    <Action
      label={backup ? 'Edit cluster schedule…' : 'Set up cluster backups…'}
      title="Backups of the cluster state"
      verb="Save and back up"
      command={custom.command(clusterCommand(settings))}
      run={async () => {
        const request = settingsRequest(settings)
        await custom.save(() => control.backupCluster(request))
        reset()
        custom.reset()
        return 'Cluster backup started'
      }}
    >
      <SelectInput
        label="Destination"
        hint="The leader writes the backups, so a directory must be mounted on all managers."
        options={options}
        {...fields.to}
      />
      {isCustom && <RepositoryInputs {...custom} needsPassword />}
      <IntervalInputs fields={fields} stored={initial.every} />
    </Action>
  )
}

function BackUpCluster({ backup }: { readonly backup: VolumeBackup }) {
  const { form, fields, reset } = useDraft({ newRepository: false })
  const { newRepository } = form
  return (
    <Action
      label="Back up cluster…"
      title="Back up the cluster state"
      verb="Back up"
      command={commandLine('skein cluster backup', { '--new-repository': newRepository })}
      run={async () => {
        await control.backupCluster({ settings: null, update: { fields: [], newRepository } })
        reset()
        return 'Cluster backup started'
      }}
    >
      <p>
        Destination: {destinationText(backup.repository, STATE_REPOSITORY)}. The schedule is not
        changed.
      </p>
      <NewRepositoryInput error={backup.error} {...fields.newRepository} />
    </Action>
  )
}

function RemoveClusterSchedule() {
  return (
    <Action
      label="Remove schedule…"
      title="Stop the scheduled backups of the cluster state"
      isDangerous
      command={clusterCommand({ everyMs: 0 })}
      run={async () => {
        await control.backupCluster(settingsRequest({ everyMs: 0 }))
        return 'Cluster backup schedule removed'
      }}
    >
      <p>The cluster state is backed up one last time, and after that only on request.</p>
    </Action>
  )
}

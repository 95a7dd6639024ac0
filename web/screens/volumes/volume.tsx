import { Fragment } from 'preact'
import type { BackupTarget, Volume, VolumeBackup } from '../../../proto/index.ts'
import { findByIdOrName, nameOf } from '../../../services/kinds/object-names.ts'
import { failoverState } from '../../../services/backup/failover-state.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { nodeNameOf, tables } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { exactTime, span } from '../../model/time.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { Facts } from '../../parts/facts.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { backupsOf, MAX_DESTINATIONS } from '../../../services/backup/destinations.ts'
import { Ago } from '../../parts/time.tsx'
import { FailOverNow, FailoverPolicyAction, FailoverProblem } from '../backups/failover.tsx'
import { mayRestore, Restore } from '../backups/restore.tsx'
import { RestoreLost } from '../backups/restore-lost.tsx'
import {
  AgeBadge,
  Outcome,
  SHORT_SNAPSHOT,
  Snapshots,
  VolumeSchedule,
} from '../backups/results.tsx'
import { destinationText, ScheduleBackups } from '../backups/schedule.tsx'
import { modeSummary, shortDuration } from '../backups/status.ts'
import { useTargets } from '../backups/use-targets.ts'
import { MoveVolume, RemoveVolume } from './volume-actions.tsx'
import { RestoreSetAside } from './restore-set-aside.tsx'
import {
  DetailErrors,
  isNodeLost,
  isUnused,
  MoveStatus,
  titleOf,
  useVolumeDetails,
  VolumeNodes,
  VolumeSize,
  VolumeUsedBy,
} from './volume-parts.tsx'
import {
  BackUpNow,
  CancelBackup,
  type DestinationProps,
  RemoveDestination,
  RemoveSchedule,
} from '../backups/destination-actions.tsx'
import { destinationFlag } from '../backups/schedule-form.ts'

const ABOVE = [['Volumes', '#/volumes']] as const

interface VolumeProps {
  readonly volume: Volume
}

const mayChange = (volume: Volume): boolean => may('deploy', stackOf(volume))

export function VolumePage({ name }: { readonly name: string }) {
  const volume = findByIdOrName([...tables.volume.value.values()], name)
  return volume ? <ExistingVolume volume={volume} /> : <MissingVolume name={name} />
}

function MissingVolume({ name }: { readonly name: string }) {
  const targets = useTargets().data ?? []
  const actions = (
    <Allowed right="deploy" stacks="any">
      <RestoreLost targets={targets} name={name} />
    </Allowed>
  )
  return (
    <Page title={name} above={ABOVE} lead="This volume does not exist." actions={actions}>
      <p>If it was backed up before it was removed, you can restore it.</p>
    </Page>
  )
}

function ExistingVolume({ volume }: VolumeProps) {
  const details = useVolumeDetails()
  const targets = useTargets().data ?? []
  const { backup, copies, move, lastMove, spec, meta } = volume
  const backups = backupsOf(volume)
  const hasSeveral = backups.length > 1
  const canAdd = backups.some(({ everyMs }) => everyMs > 0) && backups.length < MAX_DESTINATIONS
  const actions = (
    <>
      {!hasSeveral && <BackUpNow owner={volume} isPrimary />}
      {copies.length > 0 && !hasSeveral && (
        <ScheduleBackups owner={volume} targets={targets} isPrimary={!backup} />
      )}
      {copies.length > 0 && canAdd && (
        <ScheduleBackups owner={volume} backup={null} targets={targets} />
      )}
      <MoveVolume volume={volume} />
      <RestoreSetAside volume={volume} />
      {isUnused(volume, details) && !move && (
        <RemoveVolume volume={volume} done={() => (location.hash = '/volumes')} />
      )}
    </>
  )
  const isRestored = !move && lastMove?.restored === true && lastMove.error === ''
  return (
    <Page title={titleOf(volume)} above={ABOVE} actions={mayChange(volume) && actions}>
      <Section title="Details">
        <DetailErrors details={details} />
        <Facts
          facts={[
            [
              'Node',
              <div key="node">
                <VolumeNodes volume={volume} />
                <MoveStatus volume={volume} />
              </div>,
            ],
            ['Name', titleOf(volume) !== nameOf(volume) && nameOf(volume)],
            ['Host path', boundDirectory(volume) ?? false],
            ['Used by', <VolumeUsedBy key="users" volume={volume} details={details} />],
            ['Size', <VolumeSize key="size" volume={volume} details={details} />],
            ['Driver', spec?.driver || 'local'],
            ['Created', <Ago key="created" atMs={meta?.createdAtMs ?? 0} />],
            [
              'Last restore',
              isRestored &&
                `${exactTime(lastMove.endedAtMs)}, from backup ${lastMove.snapshot.slice(0, SHORT_SNAPSHOT)}`,
            ],
          ]}
        />
      </Section>
      {!backup && <BackupSettings volume={volume} backup={null} targets={targets} />}
      {backups.map(each => (
        <Fragment key={each.repository}>
          <BackupSettings volume={volume} backup={each} targets={targets} />
          {mayChange(volume) && each.succeededAtMs > 0 && (
            <AvailableBackups volume={volume} backup={each} />
          )}
        </Fragment>
      ))}
      {backup && <Failover volume={volume} />}
    </Page>
  )
}

function BackupSettings({
  volume,
  backup,
  targets,
}: VolumeProps & {
  readonly backup: VolumeBackup | null
  readonly targets: readonly BackupTarget[]
}) {
  const destination = destinationFlag(volume, backup)
  const actions = backup && mayChange(volume) && (
    <>
      {backup.runId !== '' && <CancelBackup volume={volume} backup={backup} />}
      {destination === '' ? (
        backup.everyMs > 0 && <RemoveSchedule owner={volume} backup={backup} />
      ) : (
        <>
          <BackUpNow owner={volume} backup={backup} />
          <ScheduleBackups owner={volume} backup={backup} targets={targets} />
          <RemoveDestination owner={volume} backup={backup} />
        </>
      )}
    </>
  )
  return (
    <Section title={destination ? `Backups to ${destination}` : 'Backups'} actions={actions}>
      <Facts
        facts={[
          ['Last backup', <AgeBadge key="age" backup={backup} />],
          ['Last result', backup && <Outcome backup={backup} />],
          ['Schedule', backup && <VolumeSchedule backup={backup} />],
          ['Destination', backup && destinationText(backup.repository, nameOf(volume))],
          ['Copies on', backup?.holders.map(({ nodeId }) => nodeNameOf(nodeId)).join(', ')],
          ['Secret', backup?.secret],
          ['Containers', backup && modeSummary(backup)],
          ['Runs first', backup?.before && <code>{backup.before}</code>],
        ]}
      />
    </Section>
  )
}

function AvailableBackups({ volume, backup }: DestinationProps) {
  const repository = destinationFlag(volume, backup)
  const query = useQuery(
    () => control.listVolumeBackups({ id: volume.id, repository }),
    [backup.snapshot],
  )
  return (
    <Section title={repository ? `Available backups in ${repository}` : 'Available backups'}>
      <Snapshots
        query={query}
        action={
          mayRestore(volume, backup)
            ? snapshot => <Restore volume={volume} backup={backup} selected={snapshot} />
            : undefined
        }
      />
    </Section>
  )
}

function Failover({ volume }: VolumeProps) {
  const { failover, lastFailover: last, failoverObstacle, move } = volume
  const actions = mayChange(volume) && (
    <>
      {isNodeLost(volume) && !move && <FailOverNow volume={volume} />}
      <FailoverPolicyAction volume={volume} />
    </>
  )
  const state = failoverState(volume)
  const policy = failover
    ? `After the node has been down for ${shortDuration(failover.afterMs)}, restore a backup that is at most ${shortDuration(failover.maxAgeMs)} old on another node`
    : 'Off. If the node is lost, the volume’s tasks wait until you fail over or restore it.'
  return (
    <Section title="Failover" actions={actions}>
      <Facts
        facts={[
          ['Policy', policy],
          [
            'Readiness',
            state === 'not ready' ? (
              <FailoverProblem volume={volume} />
            ) : (
              state === 'ready' && 'Can fail over now'
            ),
          ],
          ['Blocked', failoverObstacle && <span class="error">{failoverObstacle}</span>],
          [
            'Last failover',
            last &&
              `To the backup from ${exactTime(last.capturedAtMs)}; about ${span(last.lostMs)} of writes were lost`,
          ],
        ]}
      />
    </Section>
  )
}

import type { Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { nodeNameOf, tables } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { exactTime, span } from '../../model/time.ts'
import { Facts } from '../../parts/facts.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { boundDirectory } from '../../../services/model/bound-volume.ts'
import { Ago } from '../../parts/time.tsx'
import { FailOverNow, FailoverPolicyAction } from '../backups/failover.tsx'
import { isNodeLost, mayRestore, Restore } from '../backups/restore.tsx'
import { AgeBadge, Outcome, SHORT_SNAPSHOT, Snapshots } from '../backups/results.tsx'
import {
  BackUpNow,
  CancelBackup,
  destinationText,
  RemoveSchedule,
  ScheduleBackups,
} from '../backups/schedule.tsx'
import { scheduleSummary, shortDuration } from '../backups/status.ts'
import { useTargets } from '../backups/use-targets.ts'
import { Warnings } from '../backups/warnings.tsx'
import { MoveVolume, RemoveVolume } from './volume-actions.tsx'
import {
  DetailErrors,
  isUnused,
  MoveStatus,
  useVolumeDetails,
  VolumeNodes,
  VolumeSize,
  VolumeUsedBy,
} from './volume-parts.tsx'

const ABOVE = [['Volumes', '#/volumes']] as const

interface VolumeProps {
  readonly volume: Volume
}

const mayChange = (volume: Volume): boolean => may('deploy', stackOf(volume))

export function VolumePage({ name }: { readonly name: string }) {
  const volume = [...tables.volume.value.values()].find(
    each => each.id === name || nameOf(each) === name,
  )
  if (volume) return <ExistingVolume volume={volume} />
  return (
    <Page title={name} above={ABOVE} lead="This volume does not exist.">
      <p>
        If it was backed up before it was removed, you can restore it on the{' '}
        <a href="#/backups">Backups</a> page.
      </p>
    </Page>
  )
}

function ExistingVolume({ volume }: VolumeProps) {
  const details = useVolumeDetails()
  const targets = useTargets().data ?? []
  const { backup, copies, move, lastMove, spec, meta } = volume
  const actions = (
    <>
      <BackUpNow volume={volume} isPrimary />
      {copies.length > 0 && (
        <ScheduleBackups volume={volume} targets={targets} isPrimary={!backup} />
      )}
      <MoveVolume volume={volume} />
      {isUnused(volume, details) && !move && (
        <RemoveVolume volume={volume} done={() => (location.hash = '/volumes')} />
      )}
    </>
  )
  const isRestored = !move && lastMove?.restored === true && lastMove.error === ''
  return (
    <Page title={nameOf(volume)} above={ABOVE} actions={mayChange(volume) && actions}>
      <Warnings />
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
      <BackupSettings volume={volume} />
      {backup && mayChange(volume) && backup.succeededAtMs > 0 && (
        <AvailableBackups volume={volume} />
      )}
      {backup && <Failover volume={volume} />}
    </Page>
  )
}

function BackupSettings({ volume }: VolumeProps) {
  const { backup } = volume
  const actions = backup && mayChange(volume) && (
    <>
      {backup.runId !== '' && <CancelBackup volume={volume} />}
      {backup.everyMs > 0 && <RemoveSchedule volume={volume} />}
    </>
  )
  return (
    <Section title="Backups" actions={actions}>
      <Facts
        facts={[
          ['Last backup', <AgeBadge key="age" backup={backup} />],
          ['Last result', backup && <Outcome backup={backup} />],
          ['Schedule', backup && scheduleSummary(backup)],
          ['Destination', backup && destinationText(backup.repository, nameOf(volume))],
          ['Copies on', backup?.holders.map(({ nodeId }) => nodeNameOf(nodeId)).join(', ')],
          ['Secret', backup?.secret],
          [
            'Containers',
            backup &&
              (backup.pause
                ? 'Paused briefly'
                : backup.stop
                  ? 'Stopped and restarted'
                  : 'Keep running'),
          ],
          ['Runs first', backup?.before && <code>{backup.before}</code>],
        ]}
      />
    </Section>
  )
}

function AvailableBackups({ volume }: VolumeProps) {
  const query = useQuery(
    () => control.listVolumeBackups({ id: volume.id }),
    [volume.backup?.snapshot],
  )
  return (
    <Section title="Available backups">
      <Snapshots
        query={query}
        action={
          mayRestore(volume) ? ({ id }) => <Restore volume={volume} snapshot={id} /> : undefined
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
  const policy = failover
    ? `After the node has been down for ${shortDuration(failover.afterMs)}, restore a backup that is at most ${shortDuration(failover.maxAgeMs)} old on another node`
    : 'Off. If the node is lost, the volume’s tasks wait until you fail over or restore it.'
  return (
    <Section title="Failover" actions={actions}>
      <Facts
        facts={[
          ['Policy', policy],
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

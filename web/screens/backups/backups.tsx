import { HardDrive } from 'lucide-preact'
import type { BackupTarget, Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { backupsOf, defaultBackup, lastSuccessMs } from '../../../services/backup/destinations.ts'
import { may } from '../../live/permissions.ts'
import { named, now } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import {
  isNodeLost,
  MoveStatus,
  titleOf,
  useVolumeDetails,
  type VolumeDetails,
  VolumeLink,
  VolumeUsedBy,
} from '../volumes/volume-parts.tsx'
import { ClusterState } from './cluster-state.tsx'
import { FailOverNow, FailoverProblem, failoverSummary } from './failover.tsx'
import { expectsBackups } from './owner.ts'
import { mayRestore, Restore } from './restore.tsx'
import { RestoreLost } from './restore-lost.tsx'
import { AgeBadge, Outcome, VolumeSchedule } from './results.tsx'
import { destinationText, ScheduleBackups } from './schedule.tsx'
import { backupUrgency, mostUrgentBackup } from './status.ts'
import { CreateTarget, Targets } from './targets.tsx'
import { useTargets } from './use-targets.ts'
import { BackUpNow, CancelBackup } from './destination-actions.tsx'

function columns(
  details: VolumeDetails,
  targets: readonly BackupTarget[],
): readonly Column<Volume>[] {
  return [
    { head: 'Volume', cell: volume => <VolumeLink volume={volume} />, sort: titleOf },
    { head: 'Used by', cell: volume => <VolumeUsedBy volume={volume} details={details} /> },
    {
      head: 'Last backup',
      cell: volume =>
        expectsBackups(volume) && <AgeBadge backup={mostUrgentBackup(volume, now.value)} />,
      sort: lastSuccessMs,
    },
    { head: 'Last result', cell: volume => <Result volume={volume} />, className: 'words' },
    { head: 'Schedule', cell: volume => <Schedule volume={volume} />, isExtra: true },
    { head: 'Failover', cell: failoverSummary, isExtra: true },
    actionsColumn(volume => <Actions volume={volume} targets={targets} />),
  ]
}

function Result({ volume }: { readonly volume: Volume }) {
  const { backup, copies, failoverObstacle } = volume
  return (
    <>
      {backupsOf(volume).map((each, _, all) => (
        <div key={each.repository}>
          {all.length > 1 && (
            <div class="soft">{destinationText(each.repository, nameOf(volume))}</div>
          )}
          <Outcome backup={each} />
        </div>
      ))}
      {!backup && copies.length === 0 && <span class="soft">No data yet</span>}
      <MoveStatus volume={volume} />
      {failoverObstacle !== '' && <p class="error">Failover is blocked: {failoverObstacle}</p>}
      <FailoverProblem volume={volume} />
    </>
  )
}

function Schedule({ volume }: { readonly volume: Volume }) {
  if (!volume.backup) return <span class="soft">None</span>
  return (
    <>
      {backupsOf(volume).map(backup => (
        <div key={backup.repository}>
          <VolumeSchedule backup={backup} />
          <div class="soft">{destinationText(backup.repository, nameOf(volume))}</div>
        </div>
      ))}
    </>
  )
}

function Actions({
  volume,
  targets,
}: {
  readonly volume: Volume
  readonly targets: readonly BackupTarget[]
}) {
  const { copies, move } = volume
  const backup = defaultBackup(volume)
  if (!may('deploy', stackOf(volume)) || copies.length === 0) return null
  const isLost = isNodeLost(volume)
  return (
    <div class="actions">
      {backup && isLost && !move && <FailOverNow volume={volume} />}
      {backup?.runId ? (
        <CancelBackup volume={volume} backup={backup} />
      ) : (
        !isLost && <BackUpNow owner={volume} />
      )}
      {mayRestore(volume) && <Restore volume={volume} />}
      <ScheduleBackups owner={volume} targets={targets} />
    </div>
  )
}

export function Backups() {
  const query = useTargets()
  const details = useVolumeDetails(false)
  const targets = query.data ?? []
  const urgency = (volume: Volume): number =>
    expectsBackups(volume) ? backupUrgency(mostUrgentBackup(volume, now.value), now.value) : 3
  const volumes = named('volume').toSorted((a, b) => urgency(a) - urgency(b))
  const missing = volumes.filter(volume => expectsBackups(volume) && lastSuccessMs(volume) === 0)
  return (
    <Page
      title="Backups"
      lead={
        missing.length > 0
          ? `${count(missing.length, 'volume has', 'volumes have')} no backup`
          : 'Copies of the volumes and of the cluster state'
      }
      actions={
        <>
          <Allowed right="cluster">
            <CreateTarget isPrimary />
          </Allowed>
          <Allowed right="deploy" stacks="any">
            <RestoreLost targets={targets} />
          </Allowed>
        </>
      }
    >
      <Section title="Volumes">
        <Table
          label="Volume backups"
          columns={columns(details, targets)}
          rows={volumes}
          empty={
            <Empty
              icon={HardDrive}
              right="view"
              actions={<LinkButton href="#/volumes">Go to volumes</LinkButton>}
            >
              There are no volumes to back up yet.
            </Empty>
          }
        />
      </Section>
      <Allowed right="cluster">
        <ClusterState />
        <Targets targets={query} />
      </Allowed>
    </Page>
  )
}

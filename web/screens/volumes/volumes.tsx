import { HardDrive } from 'lucide-preact'
import type { BackupTarget, Volume } from '../../../proto/index.ts'
import { lastSuccessMs } from '../../../services/backup/destinations.ts'
import { may } from '../../live/permissions.ts'
import { named, nodeNameOf, now } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { expectsBackups } from '../backups/owner.ts'
import { mayRestore, Restore } from '../backups/restore.tsx'
import { AgeBadge, Outcome } from '../backups/results.tsx'
import { ScheduleBackups } from '../backups/schedule.tsx'
import { StackBackups } from '../backups/stack-backups.tsx'
import { backupOutcome, mostUrgentBackup } from '../backups/status.ts'
import { useTargets } from '../backups/use-targets.ts'
import { RestoreSetAside } from './restore-set-aside.tsx'
import { CreateVolume, MoveVolume, RemoveVolume } from './volume-actions.tsx'
import {
  DetailErrors,
  isUnused,
  MoveStatus,
  sizeOf,
  titleOf,
  useVolumeDetails,
  type VolumeDetails,
  VolumeLink,
  VolumeNodes,
  VolumeSize,
  VolumeUsedBy,
} from './volume-parts.tsx'
import { BackUpNow } from '../backups/destination-actions.tsx'

function columns(
  details: VolumeDetails,
  targets: readonly BackupTarget[],
): readonly Column<Volume>[] {
  return [
    { head: 'Name', cell: volume => <VolumeLink volume={volume} />, sort: titleOf },
    {
      head: 'Node',
      cell: volume => (
        <>
          <VolumeNodes volume={volume} />
          <MoveStatus volume={volume} />
        </>
      ),
      sort: ({ copies }) => nodeNameOf(copies[0]?.nodeId ?? ''),
    },
    {
      head: 'Used by',
      cell: volume => <VolumeUsedBy volume={volume} details={details} />,
      className: 'words',
    },
    {
      head: 'Size',
      cell: volume => <VolumeSize volume={volume} details={details} />,
      sort: volume => -(sizeOf(volume, details) ?? -1),
      className: 'number',
      isExtra: true,
    },
    {
      head: 'Last backup',
      cell: volume => <LastBackup volume={volume} />,
      sort: lastSuccessMs,
      className: 'words',
    },
    actionsColumn(volume => <Actions volume={volume} details={details} targets={targets} />),
  ]
}

function LastBackup({ volume }: { readonly volume: Volume }) {
  const backup = mostUrgentBackup(volume, now.value)
  if (!expectsBackups(volume)) return <span class="soft">–</span>
  return (
    <>
      <AgeBadge backup={backup} />
      {backup && ['starting', 'failed'].includes(backupOutcome(backup).look) && (
        <div>
          <Outcome backup={backup} />
        </div>
      )}
    </>
  )
}

function Actions({
  volume,
  details,
  targets,
}: {
  readonly volume: Volume
  readonly details: VolumeDetails
  readonly targets: readonly BackupTarget[]
}) {
  if (!may('deploy', stackOf(volume))) return null
  return (
    <div class="actions">
      <MoveVolume volume={volume} />
      <BackUpNow owner={volume} />
      {!volume.backup && !volume.move && volume.copies.length > 0 && (
        <ScheduleBackups owner={volume} targets={targets} />
      )}
      {mayRestore(volume) && <Restore volume={volume} />}
      <RestoreSetAside volume={volume} />
      {isUnused(volume, details) && !volume.move && <RemoveVolume volume={volume} />}
    </div>
  )
}

/** Lists the volumes that a stack owns or mounts. Sizes are omitted, because measuring is slow. */
export function StackVolumes({
  stack,
  services,
  hasData,
}: {
  readonly stack: string
  readonly services: readonly string[]
  /** Anonymous volumes and relative paths may not be listed as volumes yet. */
  readonly hasData: boolean
}) {
  const details = useVolumeDetails(false)
  const targets = useTargets().data ?? []
  const isMounted = ({ id }: Volume): boolean =>
    details.users.data?.get(id)?.services.some(name => services.includes(name)) ?? false
  const rows = named('volume').filter(volume => stackOf(volume) === stack || isMounted(volume))
  return (
    <>
      {rows.length > 0 && (
        <Section title="Volumes and backups">
          <DetailErrors details={details} />
          <Table
            label="Volumes and backups"
            columns={columns(details, targets).filter(({ head }) => head !== 'Size')}
            rows={rows}
          />
        </Section>
      )}
      <StackBackups name={stack} targets={targets} hasData={hasData || rows.length > 0} />
    </>
  )
}

export function Volumes() {
  const details = useVolumeDetails()
  const targets = useTargets().data ?? []
  return (
    <Page
      title="Volumes"
      lead="Data that outlives containers, and the nodes that hold it"
      actions={
        <Allowed right="deploy" stacks="any">
          <CreateVolume isPrimary />
        </Allowed>
      }
    >
      <DetailErrors details={details} />
      <Table
        label="Volumes"
        columns={columns(details, targets)}
        rows={named('volume')}
        empty={
          <Empty command="skein volume create NAME" icon={HardDrive} actions={<CreateVolume />}>
            A volume preserves data when a task is replaced. Volumes are also created when you
            deploy a service that mounts them.
          </Empty>
        }
      />
    </Page>
  )
}

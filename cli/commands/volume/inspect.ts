import { Command } from 'commander'
import { v1, type Volume, type VolumeBackup, type VolumeUsers } from '../../../proto/index.ts'
import { timestamp } from '../../../services/docker/json.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { isSetAsideFrom } from '../../../services/data/set-aside.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { backupsOf, destinationName } from '../../../services/backup/destinations.ts'
import type { CommandContext } from '../../context.ts'
import { renderObjects } from '../../output/object.ts'
import { type VolumeRow, volumeRows } from '../../volume/rows.ts'
import { getVolume } from '../get.ts'
import { backupMode, backupWarning } from '../../../services/backup/mode.ts'
import { describeRetention } from '../../../services/backup/retention.ts'
import { inspectFormatOption } from '../../output/report.ts'

export function command(context: CommandContext): Command {
  return new Command('inspect')
    .description(
      'Display detailed information on one or more volumes, including where their data is stored and what mounts them',
    )
    .argument('<volume...>', 'names or IDs')
    .addOption(inspectFormatOption())
    .action(async (references: readonly string[], flags: { readonly format?: string }) => {
      const api = await context.connect()
      const [{ volumes: all, users }, { nodes }] = await Promise.all([
        api.control.listVolumes({}),
        api.control.listNodes({}),
      ])
      const volumes = []
      for (const reference of references) volumes.push(await getVolume(api, reference))
      const nameOf = new Map(nodes.map(node => [node.id, nodeName(node)]))
      const rows = volumes.flatMap(volume => volumeRows([volume], users, nodes))
      context.stdout.write(
        renderObjects(
          rows.map(row => volumeObject(row, nameOf, all, users)),
          flags.format,
        ),
      )
    })
}

function volumeObject(
  { volume, name, services, containers }: VolumeRow,
  nameOf: ReadonlyMap<string, string>,
  all: readonly Volume[],
  users: readonly VolumeUsers[],
): object {
  const { id, spec, meta, copies, firstUsedAtMs, move, lastMove, backup } = volume
  const node = (nodeId: string): string => nameOf.get(nodeId) ?? nodeId
  const setAside = all
    .filter(other => isSetAsideFrom(other, name))
    .map(other => ({
      Volume: other.spec?.annotations?.name,
      Nodes: other.copies.map(({ nodeId }) => node(nodeId)),
      CreatedAt: timestamp(other.meta?.createdAtMs ?? 0),
    }))
  const superseded = volume.leftovers
    .filter(({ kind }) => kind === v1.VolumeLeftover.Kind.SUPERSEDED)
    .map(({ nodeId }) => node(nodeId))
  const gaps = users.find(({ volumeId }) => volumeId === id)?.backupGaps ?? []
  return {
    ID: id,
    Name: name,
    Driver: spec?.driver || 'local',
    Options: spec?.options ?? {},
    Labels: spec?.annotations?.labels ?? {},
    CreatedAt: timestamp(meta?.createdAtMs ?? 0),
    ...(firstUsedAtMs > 0 && { FirstUsedAt: timestamp(firstUsedAtMs) }),
    Copies: copies.map(copy => ({
      Node: node(copy.nodeId),
      // A volume copy that has no owner is shared by everything that mounts the volume.
      ...(copy.owner !== '' && { Owner: copy.owner }),
      ...(copy.unclaimed && { Unused: true }),
    })),
    ...(boundDirectory(volume) && { HostPath: boundDirectory(volume) }),
    Services: services,
    Containers: containers,
    ...(move && { Move: { From: node(move.fromNodeId), To: node(move.toNodeId) } }),
    ...(setAside.length > 0 && { SetAside: setAside }),
    ...(superseded.length > 0 && { SupersededOn: superseded }),
    ...(lastMove && { LastMove: lastMove }),
    ...(backup && {
      Backup: backupObject(backup, node),
      Backups: backupsOf(volume).map(each => ({
        Destination: destinationName(volume, each),
        ...backupObject(each, node),
      })),
    }),
    ...(gaps.length > 0 && { BackupWarnings: gaps }),
    ...failoverFields(volume),
  }
}

function failoverFields({
  failover,
  failoverObstacle,
  failoverProblem,
  lastFailover,
}: Volume): object {
  return {
    ...(failover && {
      Failover: {
        After: formatDuration(failover.afterMs),
        MaxAge: formatDuration(failover.maxAgeMs),
        ...(failoverProblem !== undefined && { Ready: failoverProblem === '' }),
        ...(failoverProblem && { Problem: failoverProblem }),
        ...(failoverObstacle !== '' && { Obstacle: failoverObstacle }),
      },
    }),
    ...(lastFailover && {
      LastFailover: {
        CapturedAt: timestamp(lastFailover.capturedAtMs),
        Lost: formatDuration(lastFailover.lostMs),
        Automatic: lastFailover.automatic,
      },
    }),
  }
}

function backupObject(backup: VolumeBackup, node: (nodeId: string) => string): object {
  const { repository, everyMs, keep, pause, stop, before, secret, late, error } = backup
  const { succeededAtMs, snapshot, totalBytes } = backup
  return {
    Repository: repository,
    ...(everyMs > 0 && { Every: formatDuration(everyMs) }),
    ...(keep > 0 && { Keep: keep }),
    ...(backup.retention && { Retention: describeRetention(backup) }),
    ...(backupMode(backup) === 'live' && { Live: true }),
    ...(backupMode(backup) === 'auto' && { AutoPause: true }),
    ...(pause && { Pause: true }),
    ...(stop && { Stop: true }),
    ...(before !== '' && { Before: before }),
    ...(backup.beforeService !== '' && { BeforeService: backup.beforeService }),
    ...(secret !== '' && { Secret: secret }),
    ...(succeededAtMs > 0 && {
      Latest: {
        Snapshot: snapshot,
        CreatedAt: timestamp(succeededAtMs),
        Size: totalBytes,
        ...captureFields(backup),
        ...(backupWarning(backup) !== '' && { Warning: backupWarning(backup) }),
      },
    }),
    ...(backup.copies > 0 && { Copies: backup.copies }),
    ...(backup.holders.length > 0 && {
      Holders: backup.holders.map(holder => ({
        Node: node(holder.nodeId),
        Snapshot: holder.snapshot,
        CapturedAt: timestamp(holder.capturedAtMs),
      })),
    }),
    ...(backup.copiesError !== '' && { CopiesError: backup.copiesError }),
    ...(backup.damage.length > 0 && { Damage: backup.damage.map(({ detail }) => detail) }),
    ...(backup.runId !== '' && { Running: { ReadBytes: backup.readBytes } }),
    ...(late && { Late: true }),
    ...(error !== '' && { Error: error }),
  }
}

function captureFields({ setId, capturedAtMs, pausedMs }: VolumeBackup): object {
  return capturedAtMs > 0
    ? { SetID: setId, CapturedAt: timestamp(capturedAtMs), PausedMs: pausedMs }
    : {}
}

import { Command } from 'commander'
import type { VolumeSnapshot } from '../../../proto/index.ts'
import { scheduleText } from '../../backup/schedule-text.ts'
import { snapshotList } from '../../backup/snapshot-list.ts'
import {
  listSource,
  requireNoSourceFlags,
  type SourceFlags,
  withRepository,
} from '../../backup/source.ts'
import type { CommandContext } from '../../context.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import { printWarnings } from '../../backup/settings.ts'

type Flags = ListFlags & SourceFlags

/**
 * `cluster backups` prints the backup schedule and the snapshot IDs that `cluster restore
 * --snapshot` accepts.
 */
export function command(context: CommandContext): Command {
  return withRepository(addListOptions(new Command('backups')))
    .description(
      "Show the cluster's backup schedule and list its backups, newest first (--from works without a running cluster)",
    )
    .action(async (flags: Flags) => {
      const backups = await (flags.from === undefined
        ? listScheduled(context, flags)
        : listSource(context, flags.from, flags))
      context.stdout.write(snapshotList(backups, flags, context.clock.now()))
    })
}

/**
 * Prints the schedule before listing the backups, so that the schedule is shown even if the
 * repository cannot be read.
 */
async function listScheduled(
  context: CommandContext,
  flags: Flags,
): Promise<readonly VolumeSnapshot[]> {
  requireNoSourceFlags(flags)
  const api = await context.connect()
  const { cluster } = await api.control.getCluster({})
  if (cluster?.backup && flags.quiet !== true && (flags.format ?? 'table') === 'table')
    context.stdout.write(`${scheduleText(cluster.backup, context.clock.now())}\n`)
  const { backups, warnings } = await api.control.listClusterBackups({})
  printWarnings(context, warnings)
  return backups
}

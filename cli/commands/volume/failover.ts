import { Command, Option } from 'commander'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { describeLoss } from '../../../services/backup/volume-policy.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { durationParser, durationMs } from '../../flags/values.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { withDisplay } from '../../output/progress.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { cancelRestore } from '../../volume/cancel-restore.ts'
import { trackCompanions } from '../../volume/companions.ts'
import { volumeMove } from '../../volume/operations.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'

interface FailoverFlags extends WaitFlags {
  readonly to?: string
  readonly force?: boolean
  readonly after?: string
  readonly maxAge?: string
  readonly off?: boolean
  readonly cancel?: boolean
}

/**
 * `volume failover db-data` fails the volume over immediately. With `--after` or `--off`, it
 * changes the automatic failover policy instead.
 */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('failover'), 'no limit')
    .description(
      'Fail over a volume from a lost node by restoring its latest backup on another node, or configure automatic failover',
    )
    .argument('<volume>', 'name or ID')
    .option(
      '--to <node>',
      'node to restore the volume on (default: any node that can run its tasks)',
    )
    .option(
      '--force',
      'fail over even if the backup is old or containers may still be running on the lost node',
    )
    .option(
      '--after <duration>',
      'enable automatic failover after the node has been down for this long, e.g. 2m',
      durationParser('--after'),
    )
    .option(
      '--max-age <duration>',
      'with --after: maximum age of the backup to fail over to (default: 10m or three backup intervals, whichever is longer)',
      durationParser('--max-age'),
    )
    .option('--off', 'disable automatic failover')
    .addOption(
      new Option('--cancel', 'cancel a failover that is in progress').conflicts([
        'after',
        'maxAge',
        'off',
      ]),
    )
    .action((id: string, flags: FailoverFlags) => {
      if (flags.cancel === true) return cancelRestore(context, id)
      const isPolicy = [flags.after, flags.maxAge, flags.off].some(flag => flag !== undefined)
      return isPolicy ? setPolicy(context, id, flags) : failOver(context, id, flags)
    })
}

async function setPolicy(context: CommandContext, id: string, flags: FailoverFlags): Promise<void> {
  const afterMs = durationMs('--after', flags.after)
  const maxAgeMs = durationMs('--max-age', flags.maxAge)
  if (flags.to !== undefined || flags.force)
    throw usage(
      '--to and --force apply to a manual failover and cannot be combined with --after, --max-age or --off',
    )
  if (flags.off && (afterMs ?? maxAgeMs) !== undefined)
    throw usage('--off cannot be combined with --after or --max-age')
  if (!flags.off && afterMs === undefined) throw usage('--max-age requires --after')
  if (afterMs === 0 || maxAgeMs === 0)
    throw usage('the duration must be greater than 0; to disable automatic failover, use --off')
  const policy = afterMs === undefined ? null : { afterMs, maxAgeMs: maxAgeMs ?? 0 }
  const api = await context.connect()
  const { volume, warnings } = await api.control.setVolumeFailover({ id, policy })
  for (const warning of warnings) context.stderr.write(`warning: ${warning}\n`)
  const failover = volume?.failover
  context.stdout.write(
    failover
      ? `${id} will fail over ${formatDuration(failover.afterMs)} after its node is lost, using a backup that is at most ${formatDuration(failover.maxAgeMs)} old\n`
      : `automatic failover is disabled for ${id}\n`,
  )
}

async function failOver(context: CommandContext, id: string, flags: FailoverFlags): Promise<void> {
  const api = await context.connect()
  const { to: toNode = '', force = false } = flags
  const companionLines = await trackCompanions(api)
  const { volume } = await api.control.failoverVolume({ id, toNode, force })
  if (flags.detach === true || !volume?.lastFailover) {
    context.stdout.write(`${id}\n`)
    return
  }
  const names = new NodeNameLookup((await api.control.listNodes({})).nodes)
  const timeoutMs = timeoutOf(flags)
  const operation = {
    ...volumeMove(api, volume, names),
    next: [`skein volume failover --cancel ${nameOf(volume)}`],
  }
  await withDisplay(context, flags, display =>
    waitForOperation(context, operation, { display, timeoutMs }),
  )
  const node = names.of(volume.move?.toNodeId ?? '')
  context.stdout.write(`${id} is now on ${node}: ${describeLoss(volume.lastFailover)}\n`)
  for (const line of await companionLines(volume.id)) context.stderr.write(`${line}\n`)
}

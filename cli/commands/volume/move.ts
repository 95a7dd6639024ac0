import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { withDisplay } from '../../output/progress.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { waitAfterMove } from '../../volume/after-move.ts'
import { trackCompanions } from '../../volume/companions.ts'
import { volumeMove } from '../../volume/operations.ts'
import { DRY_RUN_HELP, printVolumePlan } from '../../volume/plan.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'

interface MoveFlags extends WaitFlags {
  readonly to?: string
  readonly from?: string
  readonly keep?: boolean
  readonly force?: boolean
  readonly cancel?: boolean
  readonly dryRun?: boolean
}

/**
 * `volume move db-data --to h3` moves a volume's data, and the tasks that use it, to another node.
 */
export function command(context: CommandContext): Command {
  return addWaitOptions(
    new Command('move'),
    'no limit for the data, then 10m when not run in a terminal',
  )
    .description('Move a volume and the tasks that use it to another node')
    .argument('<volume>', 'name or ID')
    .option('--to <node>', 'name or ID of the destination node')
    .option('--from <node>', 'source node, if several nodes have a copy of the volume')
    .option(
      '--keep',
      'keep the original data on the source node even if the tasks work, as a volume named <volume>-before-…',
    )
    .option(
      '--force',
      'move even if a container loses files in its writable layer or an anonymous volume',
    )
    .option('--dry-run', DRY_RUN_HELP)
    .option('--cancel', 'cancel a move that is in progress, and leave the volume unchanged')
    .action(async (id: string, flags: MoveFlags) => {
      if (flags.cancel === true && flags.to !== undefined)
        throw usage('--cancel cannot be combined with --to')
      if (flags.cancel !== true && flags.to === undefined)
        throw usage('specify the destination node with --to <node>')
      if (flags.cancel && flags.dryRun) throw usage('use only one of --cancel and --dry-run')
      const api = await context.connect()
      if (flags.cancel === true) {
        await api.control.cancelVolumeMove({ id })
        context.stdout.write(`${id}\n`)
        return
      }
      const { to: toNode = '', from: fromNode = '', keep: keepSource = false } = flags
      const request = { id, toNode, fromNode, keepSource, ...(flags.force && { force: true }) }
      if (flags.dryRun)
        return printVolumePlan(context, api, await api.control.planVolumeMove(request))
      const companionLines = await trackCompanions(api)
      const { volume, warnings } = await api.control.moveVolume(request)
      for (const warning of warnings) context.stderr.write(`Warning: ${warning}\n`)
      if (flags.detach === true || !volume) {
        context.stdout.write(`${id}\n`)
        return
      }
      const names = new NodeNameLookup((await api.control.listNodes({})).nodes)
      const [timeoutMs, left] = [timeoutOf(flags), countdown(context, flags)]
      const ids = [volume.id, ...(volume.move?.together ?? [])]
      const text = await withDisplay(context, flags, async display => {
        const move = volumeMove(api, volume, names)
        const summary = await waitForOperation(context, move, { display, timeoutMs })
        const others = await companionLines(volume.id)
        await waitAfterMove(context, api, display, { name: move.name, ids }, left)
        return [summary, ...others].join('\n')
      })
      context.stdout.write(`${text}\n`)
    })
}

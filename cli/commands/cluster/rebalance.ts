import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { wholeNumber } from '../../flags/values.ts'
import { renderObject } from '../../output/object.ts'
import { type ReportFlags, requirePlanForFormat } from '../../output/report.ts'
import { withDisplay } from '../../output/progress.ts'
import { linesText } from '../../output/table.ts'
import { planLines, planReport } from '../../rebalance/plan.ts'
import { moveAll } from '../../rebalance/run.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { trackMoves, waitAfterMove } from '../../volume/after-move.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { addPlanOptions } from '../../flags/preview.ts'

interface RebalanceFlags extends ReportFlags, WaitFlags {
  readonly dryRun?: boolean
  readonly moveData?: boolean
  readonly maxMoves?: string
}

/**
 * `rebalance` moves tasks from busy nodes to less loaded nodes. Each task is stopped only after its
 * replacement is serving traffic, and at most `--max-moves` tasks move concurrently. `--dry-run`
 * prints the moves and their reasons without executing them.
 */
export function command(context: CommandContext): Command {
  const rebalance = addWaitOptions(new Command('rebalance'), '10m')
  return addPlanOptions(rebalance, 'show which tasks would move and why, without moving them')
    .description('Move tasks from busy nodes to less loaded nodes')
    .argument('[service...]', 'only move tasks of these services (default: all services)')
    .option(
      '--max-moves <n>',
      'maximum number of tasks to move concurrently (default: the cluster setting, initially 1)',
    )
    .option(
      '--move-data',
      'also spread the members of groups by moving their volumes, one at a time',
    )
    .action(async (services: readonly string[], flags: RebalanceFlags) => {
      requirePlanForFormat(flags)
      const maxMoves =
        flags.maxMoves === undefined ? 0 : wholeNumber('--max-moves', flags.maxMoves, 1)
      const api = await context.connect()
      const { nodes } = await api.control.listNodes({})
      const names = new NodeNameLookup(nodes)
      const request = {
        dryRun: flags.dryRun === true,
        maxMoves,
        services,
        ...(flags.moveData && { moveData: true }),
      }
      if (flags.dryRun === true) {
        const plan = await api.control.rebalance(request)
        context.stdout.write(
          flags.format === undefined
            ? linesText(planLines(plan, names))
            : renderObject(planReport(plan, names), flags.format),
        )
        return
      }
      const options = { isDetached: flags.detach === true, timeoutMs: timeoutOf(flags) }
      await withDisplay(context, flags, async display => {
        const left = countdown(context, flags)
        const movedFrom = flags.moveData && !options.isDetached ? await trackMoves(api) : undefined
        const moves = await moveAll(context, api, display, request, names, options)
        const ids = (await movedFrom?.(moves.map(({ fromNodeId }) => fromNodeId))) ?? []
        if (ids.length > 0)
          await waitAfterMove(context, api, display, { name: 'rebalance', ids }, left)
      })
    })
}

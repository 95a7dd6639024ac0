import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { groupObject, groupText } from '../../output/manager-status.ts'
import { renderObject } from '../../output/object.ts'
import { inspectFormatOption } from '../../output/report.ts'

/**
 * `manager status` shows the state of all managers. Any manager can serve the request, even without
 * a leader.
 */
export function command(context: CommandContext): Command {
  return new Command('status')
    .description(
      "Show each manager's role, Raft log and disk usage, and how many manager failures the cluster tolerates",
    )
    .addOption(inspectFormatOption())
    .action(async (flags: { readonly format?: string }) => {
      const api = await context.connect()
      const group = groupObject(await api.control.getManagerStatus({ all: true }))
      context.stdout.write(
        flags.format === undefined
          ? groupText(group, context.clock.now())
          : renderObject(group, flags.format),
      )
    })
}

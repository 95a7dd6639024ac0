import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { forEach } from '../each.ts'
import { countdown, type WaitFlags, waitUntilAllGone } from '../wait.ts'

/** `stack stop` stops the tasks of stacks, and removes nothing. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('stop'))
    .description('Stop one or more stacks, keeping their data and settings')
    .argument('<stack...>')
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const left = countdown(context, flags)
      await forEach(context, names, async name => {
        const { services, warnings } = await api.control.stopStack({ name })
        for (const text of warnings) context.stderr.write(`Warning: ${text}\n`)
        if (flags.detach !== true) await waitUntilAllGone(context, api, services, left())
        return name
      })
    })
}

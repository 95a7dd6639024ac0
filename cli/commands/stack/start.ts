import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { forEach } from '../each.ts'
import { countdown, waitForAll, type WaitFlags } from '../wait.ts'

/** `stack start` starts the tasks that `stack stop` stopped. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('start'))
    .description('Start one or more stopped stacks')
    .argument('<stack...>')
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const left = countdown(context, flags)
      await forEach(context, names, async name => {
        const { services } = await api.control.startStack({ name })
        await waitForAll(context, api, services, left(), 'keep')
        return name
      })
    })
}

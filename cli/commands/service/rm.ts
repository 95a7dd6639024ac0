import { Command } from 'commander'
import type { Service } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { toFailure } from '../../failure.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { printWarnings } from '../../stack/warnings.ts'
import { forEach } from '../each.ts'
import { getService } from '../get.ts'
import { type WaitFlags, waitUntilAllGone } from '../wait.ts'

/** `service rm` removes services and waits until their tasks have stopped. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('rm'))
    .description('Remove one or more services')
    .argument('<service...>', 'names or IDs')
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const removed: Service[] = []
      const failure = await forEach(context, names, async name => {
        const service = await getService(api, name)
        const { warnings } = await api.control.removeService({ id: service.id })
        printWarnings(context, warnings)
        removed.push(service)
        return name
      }).catch(toFailure)
      if (flags.detach !== true) await waitUntilAllGone(context, api, removed, flags)
      if (failure !== undefined) throw failure
    })
}

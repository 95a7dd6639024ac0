import { Command } from 'commander'
import type { Service } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { toFailure } from '../../failure.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { forEach } from '../each.ts'
import { getService, OBJECT_NAMES } from '../get.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'

/** `restart` replaces the tasks of stacks or services in a rolling update that changes nothing. */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('restart'))
    .description('Restart stacks or services one task at a time, with the same image and settings')
    .argument('<name...>', 'stack name, or service name or ID')
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const stacks = await OBJECT_NAMES.stack(api)
      const restarted = new Map<string, Service>()
      const failure = await forEach(context, names, async name => {
        const { services } = stacks.includes(name)
          ? await api.control.restartStack({ name })
          : await api.control.restartService({
              id: (await getService(api, name, 'stack or service')).id,
            })
        for (const service of services) restarted.set(service.id, service)
        return services.length > 0 ? name : `${name} has only jobs, so nothing was restarted`
      }).catch(toFailure)
      await waitForAll(context, api, [...restarted.values()], flags, 'update')
      if (failure !== undefined) throw failure
    })
}

import { Command } from 'commander'
import { isRollback } from '../../../services/release/update.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { addRolloutWaitOptions } from '../../spec/options.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'

/** `service resume` resumes a paused update and waits for it to finish. */
export function command(context: CommandContext): Command {
  return addRolloutWaitOptions(new Command('resume'))
    .description('Resume an update that was paused manually or because tasks failed')
    .argument('<service>', 'name or ID')
    .action(async (id: string, flags: WaitFlags) => {
      const api = await context.connect()
      const { service } = await api.control.pauseUpdate({ id, paused: false })
      if (service === null)
        throw new Failure('unexpected response from the manager: the service is missing')
      context.stdout.write(`${id}\n`)
      await waitForAll(context, api, [service], flags, isRollback(service) ? 'rollback' : 'update')
    })
}

import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { addRolloutWaitOptions } from '../../spec/options.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'

const DESCRIPTIONS = {
  promote: 'Promote a pending revision now, without waiting for its canary or dependencies',
  revert:
    'Cancel an update that is waiting for dependencies, running a hook or in its canary phase, and roll back',
}

/** Implements `service promote` and `service revert`. */
export function command(context: CommandContext, name: 'promote' | 'revert'): Command {
  const promote = name === 'promote'
  return addRolloutWaitOptions(new Command(name))
    .description(DESCRIPTIONS[name])
    .argument('<service>', 'name or ID')
    .action(async (id: string, flags: WaitFlags) => {
      const api = await context.connect()
      const { service } = await api.control.decideRollout({ id, promote })
      if (service === null)
        throw new Failure('unexpected response from the manager: the service is missing')
      context.stdout.write(`${id}\n`)
      await waitForAll(context, api, [service], flags, promote ? 'update' : 'rollback')
    })
}

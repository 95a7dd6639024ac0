import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { addMessageOption, addRolloutWaitOptions } from '../../spec/options.ts'
import { revisionNumber } from '../../model/revision-rows.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'
import { rollBack } from './update.ts'

interface RollbackFlags extends WaitFlags {
  readonly to?: string
  readonly message?: string
}

/** `service rollback` restores an earlier spec and waits for the service to converge. */
export function command(context: CommandContext): Command {
  return addMessageOption(addRolloutWaitOptions(new Command('rollback')))
    .description('Roll back a service to the last revision that worked, or to a specific one')
    .argument('<service>', 'name or ID')
    .option(
      '--to <revision>',
      "revision to roll back to, as listed by 'skein service history SERVICE'",
    )
    .action(async (reference: string, flags: RollbackFlags) => {
      const { to, message } = flags
      const revision =
        to === undefined ? {} : { revision: revisionNumber(to, 'service', reference) }
      const api = await context.connect()
      const service = await rollBack(context, api, reference, { ...revision, message })
      context.stdout.write(`${reference}\n`)
      await waitForAll(context, api, [service], flags, 'rollback')
    })
}

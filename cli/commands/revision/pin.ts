import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { revisionNumber } from '../../model/revision-rows.ts'
import { OWNER_HELP, type OwnerKind } from './owner.ts'

/** Implements `service pin` and `stack pin`. */
export function command(context: CommandContext, kind: OwnerKind): Command {
  return new Command('pin')
    .description(
      `Pin a revision so that it is retained until the ${kind} is removed, regardless of the revision limit`,
    )
    .argument(`<${kind}>`, OWNER_HELP[kind])
    .argument(
      '<revision>',
      `revision number, as listed by 'skein ${kind} history ${kind.toUpperCase()}'`,
    )
    .option('--remove', 'unpin the revision')
    .action(async (name: string, text: string, flags: { readonly remove?: boolean }) => {
      const { control } = await context.connect()
      const pin = { number: revisionNumber(text, kind, name), pinned: flags.remove !== true }
      if (kind === 'service') await control.pinRevision({ id: name, ...pin })
      else await control.pinStackRevision({ name, ...pin })
      context.stdout.write(`${name} ${pin.number}\n`)
    })
}

import { Command } from 'commander'
import { printWarnings } from '../../backup/settings.ts'
import { snapshotList } from '../../backup/snapshot-list.ts'
import { addSourceOptions, sourceOf, type StackSourceFlags } from '../../backup/stack-source.ts'
import type { CommandContext } from '../../context.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

/** `stack backups shop` lists the IDs that `stack restore --snapshot` accepts. */
export function command(context: CommandContext): Command {
  return addSourceOptions(addListOptions(new Command('backups')))
    .description('List the backups of a stack, newest first, and the current data that each lacks')
    .argument('<stack>')
    .action(async (name: string, flags: StackSourceFlags & ListFlags) => {
      const { control } = await context.connect()
      const { backups, warnings } = await control.listStackBackups(sourceOf(name, flags))
      context.stdout.write(snapshotList(backups, flags, context.clock.now()))
      printWarnings(context, warnings)
    })
}

import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { revisionFields, revisionRows } from '../../model/revision-rows.ts'
import { renderList } from '../../output/list.ts'
import { showValuesOption, type ValueFlags } from '../../output/values.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import { listRevisions, OWNER_HELP, type OwnerKind } from './owner.ts'

/** Implements `service history` and `stack history`. */
export function command(context: CommandContext, kind: OwnerKind): Command {
  const each = kind === 'service' ? 'change to its spec' : 'deploy that changed it'
  return addListOptions(new Command('history'))
    .description(`List the revisions of a ${kind}, newest first (one for each ${each})`)
    .argument(`<${kind}>`, OWNER_HELP[kind])
    .addOption(showValuesOption())
    .action(async (name: string, flags: ListFlags & ValueFlags) => {
      const api = await context.connect()
      const [{ revisions }, { nodes }] = await Promise.all([
        listRevisions(api, kind, name),
        api.control.listNodes({}),
      ])
      const rows = revisionRows(revisions, nodes, context.clock.now(), flags.showValues)
      context.stdout.write(renderList(rows, revisionFields(!flags.trunc, kind, revisions), flags))
    })
}

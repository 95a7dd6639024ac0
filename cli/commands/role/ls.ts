import { Command } from 'commander'
import type { Role } from '../../../proto/index.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const FIELDS: readonly ListField<Role>[] = [
  { name: 'Name', value: ({ spec }) => specName(spec) },
  { name: 'Rights', header: 'PERMISSIONS', value: ({ spec }) => spec?.rights.join(', ') ?? '' },
  { name: 'Stacks', value: ({ spec }) => spec?.stacks.join(', ') ?? '' },
  { name: 'Domains', value: ({ spec }) => spec?.domains.join(', ') ?? '' },
  {
    name: 'MaxPriority',
    header: 'MAX PRIORITY',
    value: ({ spec }) => String(spec?.maxPriority ?? ''),
  },
]

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List roles, starting with the four built-in roles')
    .action(async (flags: ListFlags) => {
      const api = await context.connect()
      const { roles } = await api.access.listRoles({})
      context.stdout.write(renderList(roles, FIELDS, flags))
    })
}

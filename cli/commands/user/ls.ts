import { Command } from 'commander'
import type { User } from '../../../proto/index.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List users')
    .action(async (flags: ListFlags) => {
      const api = await context.connect()
      const { users } = await api.access.listUsers({})
      context.stdout.write(renderList(users, userFields(context.clock.now()), flags))
    })
}

function userFields(nowMs: number): readonly ListField<User>[] {
  return [
    { name: 'ID', value: ({ id }) => id },
    { name: 'Name', value: ({ spec }) => specName(spec) },
    { name: 'Roles', value: ({ spec }) => spec?.roles.join(', ') ?? '' },
    { name: 'Password', value: ({ password }) => (password === null ? 'no' : 'yes') },
    {
      name: 'CreatedAt',
      header: 'CREATED',
      value: ({ meta }) => ago(meta?.createdAtMs ?? 0, nowMs),
    },
  ]
}

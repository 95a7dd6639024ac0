import { Command } from 'commander'
import type { Credential } from '../../../proto/index.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const KINDS = ['token', 'session', 'login code', 'certificate']

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List tokens, certificates and sessions')
    .action(async (flags: ListFlags) => {
      const api = await context.connect()
      const { credentials } = await api.access.listCredentials({})
      const { userId, name, grants } = await api.access.whoAmI({})
      const mayListUsers = grants.some(({ rights }) => rights.includes('people'))
      const { users } = mayListUsers ? await api.access.listUsers({}) : { users: [] }
      const owners = new Map(users.map(({ id, spec }) => [id, specName(spec) || id]))
      const fields = credentialFields(context.clock.now(), owners.set(userId, name))
      context.stdout.write(renderList(credentials, fields, flags))
    })
}

function credentialFields(
  nowMs: number,
  owners: ReadonlyMap<string, string>,
): readonly ListField<Credential>[] {
  const permissionsOf = ({ spec }: Credential): string =>
    spec?.userId
      ? `same as ${owners.get(spec.userId) ?? spec.userId}`
      : (spec?.roles.join(', ') ?? '')
  return [
    { name: 'ID', value: ({ id }) => id },
    { name: 'Name', value: ({ spec }) => specName(spec) },
    { name: 'Kind', value: ({ spec }) => KINDS[spec?.kind ?? 0] ?? '' },
    { name: 'Rights', header: 'ROLES', value: permissionsOf },
    {
      name: 'ExpiresAt',
      header: 'EXPIRES',
      value: ({ spec }) =>
        spec?.expiresAtMs ? new Date(spec.expiresAtMs).toISOString().slice(0, 16) : 'never',
    },
    {
      name: 'LastUsedAt',
      header: 'LAST USED',
      value: ({ lastUsedAtMs, lastUsedFrom }) =>
        lastUsedAtMs === 0 ? 'never' : `${ago(lastUsedAtMs, nowMs)} from ${lastUsedFrom}`,
    },
  ]
}

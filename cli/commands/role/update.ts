import { Command } from 'commander'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { maxPriorityOf, maxPriorityOption } from './max-priority.ts'

interface UpdateFlags {
  readonly permission?: readonly string[]
  readonly stack?: readonly string[]
  readonly domain?: readonly string[]
  readonly maxPriority?: string
}

export function command(context: CommandContext): Command {
  return new Command('update')
    .description("Replace a role's permissions, stacks or limits; omitted settings are kept")
    .argument('<role>')
    .option('--permission <permission>', 'permission to grant (repeatable)', collect)
    .option('--stack <pattern>', 'stack name or pattern, e.g. shop-* (repeatable)', collect)
    .option(
      '--domain <domain>',
      "domain that the role may route, with its subdomains (repeatable); pass '' to remove the limit",
      collect,
    )
    .addOption(maxPriorityOption())
    .action(async (name: string, { permission, stack, domain, maxPriority }: UpdateFlags) => {
      if (!permission && !stack && !domain && maxPriority === undefined)
        throw usage('nothing to update; specify --permission, --stack, --domain or --max-priority')
      const { access } = await context.connect()
      const { roles } = await access.listRoles({})
      const role = roles.find(each => nameOf(each).toLowerCase() === name.toLowerCase())
      if (!role?.spec)
        throw new Failure(`role ${name} not found`, { next: ['list the roles: skein role ls'] })
      const spec = {
        rights: [...(permission ?? role.spec.rights)],
        stacks: [...(stack ?? role.spec.stacks)],
        domains: (domain ?? role.spec.domains).filter(Boolean),
        ...maxPriorityOf(maxPriority, role.spec.maxPriority),
      }
      await access.updateRole({ id: name, specVersion: role.meta?.specVersion ?? 0, spec })
      context.stdout.write(`${name}\n`)
    })
}

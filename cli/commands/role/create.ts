import { Command, Option } from 'commander'
import type { CommandContext } from '../../context.ts'
import { collect } from '../../filters.ts'
import { maxPriorityOf, maxPriorityOption } from './max-priority.ts'

interface CreateFlags {
  readonly permission?: readonly string[]
  /** The former name of --permission. */
  readonly right?: readonly string[]
  readonly stack?: readonly string[]
  readonly domain?: readonly string[]
  readonly maxPriority?: string
}

export function command(context: CommandContext): Command {
  return new Command('create')
    .description('Create a role that grants permissions on a set of stacks')
    .argument('<name>')
    .option(
      '--permission <permission>',
      'permission to grant, e.g. view, logs, deploy, exec, secrets or host (repeatable; alias: --right)',
      collect,
    )
    .addOption(new Option('--right <permission>').argParser(collect).hideHelp())
    .option(
      '--stack <pattern>',
      'stack name or pattern that the role applies to, e.g. shop-* (repeatable; default: *)',
      collect,
    )
    .option(
      '--domain <domain>',
      'domain that the role may route, with its subdomains, e.g. example.com (repeatable; default: no limit)',
      collect,
    )
    .addOption(maxPriorityOption())
    .action(async (name: string, flags: CreateFlags) => {
      const { permission = [], right = [], stack = ['*'], domain = [] } = flags
      const api = await context.connect()
      const spec = {
        annotations: { name },
        rights: [...permission, ...right],
        stacks: [...stack],
        domains: [...domain],
        ...maxPriorityOf(flags.maxPriority),
      }
      await api.access.createRole({ spec })
      context.stdout.write(`${name}\n`)
    })
}

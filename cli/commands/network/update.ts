import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { getNetwork } from '../get.ts'
import { ipamOf, type SubnetFlags } from './create.ts'
import { renumber, type RenumberFlags } from './renumber.ts'
import { timeoutOption } from '../../spec/options.ts'

interface UpdateFlags extends Omit<SubnetFlags, 'subnet'>, RenumberFlags {
  readonly subnet?: string
  readonly addSubnet?: readonly string[]
}

export function command(context: CommandContext): Command {
  return new Command('update')
    .description('Add subnets to a network, or move the ingress network to another subnet')
    .argument('<network>', 'name or ID')
    .option(
      '--add-subnet <cidr>',
      'subnet to add; it cannot be removed later (repeatable)',
      collect,
    )
    .option('--gateway <ip>', 'gateway address for a new subnet (repeatable)', collect)
    .option(
      '--ip-range <cidr>',
      'allocate task addresses from this range of a new subnet (repeatable)',
      collect,
    )
    .option(
      '--aux-address <name=ip>',
      'reserve an address in a new subnet so that it is never assigned to a task (repeatable)',
      collect,
    )
    .option(
      '--subnet <cidr>',
      'move the ingress network to this subnet, and restart its services one at a time',
    )
    .option(
      '--no-restart',
      'with --subnet, leave tasks in the previous subnet until they are next replaced',
    )
    .option('-y, --yes', 'with --subnet, do not prompt before restarting services')
    .addOption(timeoutOption('10m per step when not run in a terminal', 'the restarts of --subnet'))
    .action(async (name: string, { addSubnet, subnet, ...flags }: UpdateFlags) => {
      if (subnet !== undefined) {
        if (addSubnet ?? flags.gateway ?? flags.ipRange ?? flags.auxAddress)
          throw usage('--subnet cannot be combined with other changes')
        return renumber(context, name, subnet, flags)
      }
      if (addSubnet === undefined)
        throw usage('nothing to update; specify --add-subnet CIDR or --subnet CIDR')
      const subnets = ipamOf({ ...flags, subnet: addSubnet })
      const api = await context.connect()
      const { id } = await getNetwork(api, name)
      await api.control.addSubnets({ network: id, subnets })
      context.stdout.write(`${name}\n`)
    })
}

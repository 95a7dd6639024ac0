import { Command } from 'commander'
import type { Network } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { requireValidValues, matchExact, parseFilters } from '../../filters.ts'
import { shortId } from '../../model/lookup.ts'
import { driverOf } from '../../../services/docker/swarm/write-network.ts'
import { timestamp } from '../../../services/docker/json.ts'
import { type ListField, renderList } from '../../output/list.ts'
import {
  NEARLY_FULL,
  type NetworkAddressUsage,
  networksInUse,
  networkUses,
} from '../../../services/net/usage.ts'
import { subnetsOf } from '../../../services/net/subnets.ts'
import { addListOptions, labelsText, type ListFlags } from '../list-options.ts'
import { overlapWarnings } from '../../../services/net/overlaps.ts'

const FILTERS = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'] as const

const TRUTHS = ['true', '1', 'false', '0']

/**
 * `network ls` prints the same table as Docker. `--usage` adds each network's subnets and address
 * usage.
 */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'), FILTERS)
    .description('List networks')
    .option('--usage', "show each network's subnets and the number of addresses in use")
    .action(async (flags: ListFlags & { readonly usage?: boolean }) => {
      const filters = parseFilters(flags.filter, FILTERS)
      requireValidValues(filters, 'dangling', TRUTHS)
      const api = await context.connect()
      const [{ networks }, { tasks }, { services }, { containers }, { nodes }] = await Promise.all([
        api.control.listNetworks({}),
        api.control.listTasks({}),
        api.control.listServices({}),
        filters.has('dangling') ? api.control.listContainers({}) : { containers: [] },
        api.control.listNodes({}),
      ])
      const uses = networkUses(networks, tasks, services)
      const inUse = networksInUse({ services, containers, tasks })
      const isDangling = (id: string): readonly string[] =>
        inUse.has(id) ? ['false', '0'] : ['true', '1']
      const shown = networks
        .filter(
          network =>
            filters.part('id', network.id) &&
            filters.part('name', nameOf(network)) &&
            matchExact(filters, 'driver', driverOf(network)) &&
            matchExact(filters, 'scope', 'swarm') &&
            matchExact(filters, 'type', network.spec?.ingress ? 'builtin' : 'custom') &&
            isDangling(network.id).some(text => matchExact(filters, 'dangling', text)) &&
            filters.labels('label', network.spec?.annotations?.labels),
        )
        .toSorted((a, b) => naturalCompare(nameOf(a), nameOf(b)))
      context.stdout.write(
        renderList(shown, networkFields(!flags.trunc, flags.usage === true, uses), flags),
      )
      for (const warning of overlapWarnings(shown, nodes)) context.stderr.write(`${warning}\n`)
      for (const network of shown) {
        const { used, capacity } = uses.get(network.id) ?? NO_USE
        if (used >= capacity * NEARLY_FULL && used > 0)
          context.stderr.write(
            `network ${nameOf(network)} is nearly full: ${used} of ${capacity} addresses are in use; ${remedyFor(network)}\n`,
          )
      }
    })
}

function remedyFor(network: Network): string {
  return network.spec?.ingress === true
    ? `to move it to a larger subnet, run: skein network update ${nameOf(network)} --subnet CIDR`
    : `to add a subnet, run: skein network update ${nameOf(network)} --add-subnet CIDR`
}

const NO_USE: NetworkAddressUsage = { used: 0, capacity: 0 }

function networkFields(
  noTrunc: boolean,
  withUsage: boolean,
  uses: ReadonlyMap<string, NetworkAddressUsage>,
): readonly ListField<Network>[] {
  const flag = (value: boolean | undefined): string => String(value ?? false)
  return [
    { name: 'ID', header: 'NETWORK ID', value: network => shortId(network.id, noTrunc) },
    { name: 'Name', value: nameOf },
    { name: 'Driver', value: driverOf },
    { name: 'Scope', value: () => 'swarm' },
    {
      name: 'Used',
      value: network => {
        const use = uses.get(network.id)
        return use === undefined ? '' : `${use.used}/${use.capacity}`
      },
      hidden: !withUsage,
    },
    {
      name: 'Subnets',
      value: network =>
        subnetsOf(network)
          .map(({ subnet }) => subnet)
          .join(', '),
      hidden: !withUsage,
    },
    { name: 'IPv4', value: () => 'true', hidden: true },
    { name: 'IPv6', value: network => flag(network.spec?.ipv6), hidden: true },
    { name: 'Internal', value: network => flag(network.spec?.internal), hidden: true },
    { name: 'Labels', value: labelsText, hidden: true },
    {
      name: 'CreatedAt',
      value: network => timestamp(network.meta?.createdAtMs ?? 0),
      hidden: true,
    },
  ]
}

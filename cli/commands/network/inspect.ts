import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { verboseNetworkObject } from '../../../services/docker/swarm/verbose-network.ts'
import { networkObject } from '../../../services/docker/swarm/write-network.ts'
import { renderObjects } from '../../output/object.ts'
import { getNetwork } from '../get.ts'
import { inspectFormatOption } from '../../output/report.ts'

interface InspectFlags {
  readonly format?: string
  readonly verbose?: boolean
}

export function command(context: CommandContext): Command {
  return new Command('inspect')
    .description('Display detailed information on one or more networks')
    .argument('<network...>', 'names or IDs')
    .addOption(inspectFormatOption())
    .option(
      '-v, --verbose',
      'include the endpoint table, which lists nodes, services and tasks with their states',
    )
    .action(async (references: readonly string[], flags: InspectFlags) => {
      const api = await context.connect()
      const networks = []
      for (const reference of references) networks.push(await getNetwork(api, reference))
      if (flags.verbose !== true) {
        context.stdout.write(renderObjects(networks.map(networkObject), flags.format))
        return
      }
      const [{ tasks }, { services }, { nodes }] = await Promise.all([
        api.control.listTasks({}),
        api.control.listServices({}),
        api.control.listNodes({}),
      ])
      const users = { tasks, services, nodes }
      const objects = networks.map(network => verboseNetworkObject(network, users))
      context.stdout.write(renderObjects(objects, flags.format))
    })
}

import type { Command } from 'commander'
import { trueMountsOf } from '../../../services/data/bound-volume.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { serviceObject } from '../../../services/docker/swarm/write-service.ts'
import { prettyService } from '../../output/pretty-service.ts'
import { getService } from '../get.ts'
import { inspectCommand } from '../inspect.ts'

/** `service inspect` shows the details of services. */
export function command(context: CommandContext): Command {
  return inspectCommand(context, {
    kind: 'service',
    async get(api, reference) {
      const service = await getService(api, reference)
      return (await trueMountsOf(api.control, [service]))(service)
    },
    json: serviceObject,
    pretty: async (services, api) => {
      const { networks } = await api.control.listNetworks({})
      const names = new Map(networks.map(network => [network.id, nameOf(network)]))
      return services.map(each => prettyService(each, id => names.get(id) ?? id))
    },
  })
}

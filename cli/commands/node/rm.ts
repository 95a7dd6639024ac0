import type { Command } from 'commander'
import { namesText } from '../../../services/format/counted.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isAnonymousVolumeName, volumeTitle } from '../../../services/data/volume-title.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { printWarnings } from '../../stack/warnings.ts'
import { removeCommand } from '../each.ts'
import { getNode } from '../get.ts'

/** `node rm` removes nodes from the cluster. */
export function command(context: CommandContext): Command {
  const rm = removeCommand(context, 'node', async (api, name, flags) => {
    const { id } = await getNode(api, name)
    // A user who may not list volumes can still remove the node.
    const volumes = await volumesOnlyOn(api, id).catch(() => [])
    await api.control.removeNode({ id, force: flags.force ?? false })
    if (volumes.length > 0)
      printWarnings(context, [
        `node ${name} has the only copy of these volumes: ${namesText(volumes, 10)}; keep its disk if you need their data`,
      ])
  })
  return rm
    .description('Remove nodes that are down or have left the cluster')
    .option('-f, --force', 'remove the node even if it is not down')
}

async function volumesOnlyOn({ control }: Api, id: string): Promise<readonly string[]> {
  const [{ volumes }, { nodes }] = await Promise.all([
    control.listVolumes({}),
    control.listNodes({}),
  ])
  const others = new Set(nodes.map(node => node.id).filter(other => other !== id))
  const only = volumes
    .filter(({ copies }) => copies.some(({ nodeId }) => nodeId === id))
    .filter(({ copies }) => !copies.some(copy => others.has(copy.nodeId) && !copy.unclaimed))
  const hasAnonymous = only.map(nameOf).some(isAnonymousVolumeName)
  const services = hasAnonymous ? (await control.listServices({})).services : []
  return only.map(volume => volumeTitle(volume, services))
}

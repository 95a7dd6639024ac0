import { Command } from 'commander'
import type { Volume } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { REMOVED_SOURCE, UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import { referenceTo } from '../../../services/node/node.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { forEach } from '../each.ts'

export function command(context: CommandContext): Command {
  return new Command('rm')
    .description('Remove unused volumes and delete their data from all nodes')
    .argument('<volume...>', 'volume names')
    .option(
      '-f, --force',
      "remove the volume even if a node that stores it is unreachable (that node's copy is not deleted)",
    )
    .action(async (names: readonly string[], flags: { readonly force?: boolean }) => {
      const api = await context.connect()
      // The volume list is only needed for the order and the notices, so a failure to fetch it must
      // not prevent the removal.
      const { volumes } = await api.control.listVolumes({}).catch(() => ({ volumes: [] }))
      const find = (name: string) => volumes.find(({ spec }) => spec?.annotations?.name === name)
      // A set-aside container has to go before the volumes that it mounts.
      const rank = (name: string): number => (find(name)?.setAside?.containerId ? 0 : 1)
      const ordered = names.toSorted((a, b) => rank(a) - rank(b))
      await forEach(context, ordered, async name => {
        const query = flags.force === true ? '?force=1' : ''
        const response = await api.docker('DELETE', `/volumes/${encodeURIComponent(name)}${query}`)
        response.resume()
        const removed = find(name)
        if (removed?.backup?.holders.length) await noteHeldBackups(context, api, removed)
        const path = removed?.setAside?.path || boundDirectory(removed)
        if (path) context.stderr.write(`The files in ${path} were not deleted.\n`)
        return name
      })
    })
}

async function noteHeldBackups(
  { stderr }: CommandContext,
  api: Api,
  volume: Volume,
): Promise<void> {
  const { nodes } = await api.control.listNodes({})
  const holders = (volume.backup?.holders ?? []).map(({ nodeId }) => referenceTo(nodeId, nodes))
  stderr.write(
    `The volume's backups on ${holders.join(', ')} will be deleted in ${UNUSED_BACKUP_DAYS} days. To restore it until then, run: skein volume restore ${shellQuote(nameOf(volume))} --from ${REMOVED_SOURCE}\n`,
  )
}

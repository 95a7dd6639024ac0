import { Command } from 'commander'
import { printWarnings } from '../../backup/settings.ts'
import { snapshotList } from '../../backup/snapshot-list.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import { backupsByInterval, destinationName } from '../../../services/backup/destinations.ts'
import { findByIdOrName } from '../../../services/kinds/object-names.ts'
import { sanitizeLine } from '../../../runtime/text.ts'

interface BackupsFlags extends ListFlags {
  readonly from?: string
  readonly secret?: string
  readonly node?: string
}

/** `volume backups db-data` lists the snapshot IDs that `volume restore --snapshot` accepts. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('backups'))
    .description('List the backups of a volume, newest first')
    .argument('<volume>', 'name or ID')
    .option(
      '--from <repository>',
      `one of the volume's destinations, TARGET/STACK, a repository, or "removed" for a removed volume's backups on other nodes (default: the most frequent destination)`,
    )
    .option('--secret <name>', 'with --from: secret that contains the repository password')
    .option(
      '--node <node>',
      "node that reads the repository (default: a node that stores the backups, the volume's node, or any node)",
    )
    .action(async (id: string, flags: BackupsFlags) => {
      const { from: repository = '', secret = '', node = '' } = flags
      const api = await context.connect()
      if (repository === '' && flags.quiet !== true) await noteDestinations(context, api, id)
      const { backups, warnings } = await api.control.listVolumeBackups({
        id,
        repository,
        secret,
        node,
      })
      context.stdout.write(snapshotList(backups, flags, context.clock.now()))
      printWarnings(context, warnings)
    })
}

async function noteDestinations({ stderr }: CommandContext, api: Api, id: string): Promise<void> {
  const { volumes } = await api.control.listVolumes({})
  const volume = findByIdOrName(volumes, id)
  if (!volume) return
  const [listed, ...others] = backupsByInterval(volume).map(each => destinationName(volume, each))
  if (others.length === 0) return
  const flags = others.map(name => `--from ${name}`).join(' or ')
  stderr.write(`${sanitizeLine(`listing the backups in ${listed}; for others, add ${flags}`)}\n`)
}

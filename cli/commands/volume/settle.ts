import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { getNode, getVolume } from '../get.ts'

export function command(context: CommandContext): Command {
  return new Command('settle')
    .description(
      'Choose which copy of a volume to use when several nodes have a volume with the same name',
    )
    .argument('<volume>', 'name or ID')
    .requiredOption(
      '--node <node>',
      'name or ID of the node whose copy to use; the copies on other nodes are left in place, unused',
    )
    .option('--force', 'settle even if a database uses another copy')
    .action(async (name: string, flags: { readonly node: string; readonly force?: boolean }) => {
      const api = await context.connect()
      const { id } = await getVolume(api, name)
      const { id: nodeId } = await getNode(api, flags.node)
      const { warnings } = await api.control.settleVolume({
        id,
        nodeId,
        ...(flags.force && { force: true }),
      })
      for (const warning of warnings) context.stderr.write(`Warning: ${warning}\n`)
      context.stdout.write(`${name}\n`)
    })
}

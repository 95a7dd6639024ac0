import { Command } from 'commander'
import type { Context } from '../../context.ts'
import { forEach } from '../each.ts'

export function command(context: Context): Command {
  return new Command('rm')
    .alias('remove')
    .description('Remove volumes that nothing mounts, with their data on every node')
    .argument('<volume...>', 'names')
    .option('-f, --force', 'also while a node with the data is away: that copy stays there')
    .action(async (names: readonly string[], flags: { readonly force?: boolean }) => {
      const api = await context.connect()
      await forEach(context, names, async name => {
        const query = flags.force === true ? '?force=1' : ''
        const response = await api.docker('DELETE', `/volumes/${encodeURIComponent(name)}${query}`)
        response.resume()
        return name
      })
    })
}

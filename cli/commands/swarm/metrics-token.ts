import { join } from 'node:path'
import { Readable } from 'node:stream'
import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'

interface MetricsTokenFlags {
  readonly rotate?: boolean
  readonly out?: string
}

/** `swarm metrics-token` prints or rotates the token for the nodes' metrics ports. */
export function command(context: CommandContext): Command {
  return new Command('metrics-token')
    .description('Display or rotate the token that Prometheus needs to scrape the nodes')
    .option('--rotate', 'replace the token; the nodes then reject the previous one')
    .option('--out <dir>', 'write the files token and ca.pem to this directory instead')
    .action(async ({ rotate = false, out }: MetricsTokenFlags) => {
      const api = await context.connect()
      const { token, rootPems } = await api.control.issueMetricsToken({ rotate })
      if (out === undefined) {
        context.stdout.write(`${token}\n`)
        return
      }
      const files = { token, 'ca.pem': rootPems.map(pem => pem.trim()).join('\n') }
      for (const [name, text] of Object.entries(files)) {
        const path = join(out, name)
        await context.writePrivateFile(path, Readable.from([Buffer.from(`${text}\n`)]), {
          createDirectory: true,
        })
        context.stdout.write(`Wrote ${path}\n`)
      }
    })
}

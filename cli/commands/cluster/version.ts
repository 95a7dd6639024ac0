import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { renderObject } from '../../output/object.ts'
import { type PrettyEntry, pretty } from '../../output/pretty.ts'
import { ownRelease } from '../../release.ts'
import { inspectFormatOption } from '../../output/report.ts'

/** `version` shows the client version and, if the daemon responds, the daemon version. */
export function command(context: CommandContext): Command {
  return new Command('version')
    .description('Show the client and daemon versions')
    .addOption(inspectFormatOption())
    .action(async (flags: { readonly format?: string }) => {
      const client = {
        Version: context.version,
        Build: ownRelease(context).build,
        NodeVersion: process.version.slice(1),
      }
      if (flags.format === undefined) {
        const lines: readonly PrettyEntry[] = [
          ['Version', client.Version],
          ['Build', client.Build],
          ['Node.js', client.NodeVersion],
        ]
        context.stdout.write(pretty([['Client', lines]]))
      }
      const api = await context.connect()
      const info = await api.local.info({})
      const server = {
        Version: info.version,
        Build: info.build,
        EngineVersion: info.description?.engine?.version ?? '',
        KernelVersion: info.description?.engine?.kernel ?? '',
      }
      const lines: readonly PrettyEntry[] = [
        ['Version', server.Version],
        ['Build', server.Build],
        ['Engine', server.EngineVersion],
        ['Kernel', server.KernelVersion],
      ]
      context.stdout.write(
        flags.format === undefined
          ? `\n${pretty([['Server', lines]])}`
          : renderObject({ Client: client, Server: server }, flags.format),
      )
    })
}

import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { collect } from '../../filters.ts'
import { addDeployOptions, deploy, type DeployFlags } from '../stack/deploy.ts'
import { requireFileName } from '../../flags/file-name.ts'

interface FileFlags extends DeployFlags {
  readonly name?: string
  readonly file?: readonly string[]
  readonly composeFile?: readonly string[]
}

/** `deploy FILE` is like `stack deploy`, but derives the stack name from the Compose file. */
export function command(context: CommandContext): Command {
  return addDeployOptions(new Command('deploy'))
    .description('Create or update a stack from Compose files and wait for it to converge')
    .argument(
      '[file...]',
      'Compose files, or - for standard input; later files override earlier ones (default: the Compose files in the current directory)',
    )
    .option(
      '-f, --file <file>',
      'path to a Compose file, as in Docker Compose (repeatable)',
      collect,
    )
    .option(
      '-c, --compose-file <file>',
      "alias for --file, for compatibility with Docker's stack command",
      collect,
    )
    .option(
      '--name <stack>',
      'stack name (default: COMPOSE_PROJECT_NAME, the top-level "name" in the Compose file, or the name of the file\'s directory)',
    )
    .action((named: readonly string[], flags: FileFlags) => {
      requireFileName('skein deploy', named[0], 'to list the stacks: skein stack ls')
      const files = [...(flags.file ?? []), ...(flags.composeFile ?? []), ...named]
      return deploy(context, files, flags.name, flags)
    })
}

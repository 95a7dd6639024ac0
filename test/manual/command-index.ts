// Generates docs/reference/commands.md: the index of the command pages, and what applies to all
// commands.
import { EXIT_HELP } from '../../cli/failure.ts'
import { builtCommands } from '../support/built-commands.ts'
import { flagList, LIST_FLAGS, WAIT_FLAGS } from './command-flags.ts'
import { capital, commandsOf, GROUPS, linkTo, TOP_LEVEL } from './commands.ts'
import { cell, table } from './table.ts'

export async function commandIndexPage(): Promise<string> {
  const commands = await builtCommands()
  return `# Command-line reference

Add \`--help\` to any command to see its flags and examples. Where Docker has an equivalent command (\`docker swarm\`, \`docker node\`,
\`docker service\` and \`docker stack\`), Skein uses the same flags and output. To enable completion of commands, flags and object names, run
\`source <(skein completion bash)\`. Scripts for zsh and fish are also available. For the options of \`skein daemon\`, see
[configuration.md](configuration.md).

## Top-level commands
${table(
  ['command', 'description'],
  commandsOf(TOP_LEVEL, commands).map(built => [
    linkTo(built, 'commands/'),
    cell(capital(built.entry.summary)),
  ]),
)}

## Command groups
${table(
  ['group', 'description', 'commands'],
  GROUPS.map(group => [
    `[\`${group.title}\`](commands/${group.name}.md)`,
    cell(capital(group.summary)),
    commandsOf(group, commands)
      .map(built => linkTo(built, 'commands/', built.path.slice(group.name.length + 1)))
      .join(', '),
  ]),
)}

## Conventions
- **Previews.** \`--dry-run\` shows what a command would do, and changes nothing.
- **Waiting.** \`--timeout\` limits a wait. The command then exits with code 3, and the operation continues. \`rebalance\`,
  \`network update\` and \`upgrade\` start each step themselves, so run them again for the remaining steps.
  \`run --timeout\` stops its command instead.
- **Cancelling.** If an operation can be cancelled, pass \`--cancel\` to the command that started it.
- **Formats.** A \`--format\` value that the command does not list is a usage error. A Go template must contain \`{{\`.
- **Names.** If a service name is mistyped or lacks its stack's prefix, the command fails and suggests a service that you may view.
- **Aliases.** \`list\` is an alias of \`ls\`, and \`remove\` of \`rm\`. \`--plan\` is an alias of \`--dry-run\` in \`node drain\` and
  \`rebalance\`, and \`upgrade --check\` of \`upgrade --dry-run --verify\`. \`volume move --cancel\` also cancels a restore.

Where a command lists a flag that it also accepts by reference, its own description applies.

### List flags
${flagList(LIST_FLAGS.options)}

### Wait flags
${flagList(WAIT_FLAGS.options)}

## Global flags
Global flags must appear before the command name.

${table(
  ['flag', 'description'],
  [
    [
      '`-H`, `--host <address>`',
      'daemon to connect to: `unix://`, [`https://` or `ssh://`](../operations/remote.md) (default: the current context, or `unix:///run/skein/control.sock`)',
    ],
    [
      '`-c`, `--context <name>`',
      '[context](../operations/remote.md#contexts) to use instead of the current one',
    ],
    ['`--color <when>`', 'when to use colored output: `auto`, `always` or `never`'],
    ['`--progress <mode>`', 'progress output: `auto`, `tty`, `plain` or `quiet`'],
    ['`--debug`', 'print stack traces for errors'],
  ],
)}

## Environment
${table(
  ['variable', 'description'],
  [
    ['`SKEIN_HOST`', 'default value for `--host`'],
    ['`SKEIN_TOKEN`', 'API token for an `https://` address in `--host` or `SKEIN_HOST`'],
    ['`SKEIN_CONTEXT`', 'default value for `--context`; ignored if `SKEIN_HOST` is set'],
    [
      '`SKEIN_CONFIG_DIR`',
      'directory that stores contexts (default: `skein` in `$XDG_CONFIG_HOME` or `~/.config`, or in `%APPDATA%` on Windows)',
    ],
    ['`SKEIN_PROGRESS`', 'default value for `--progress`'],
    ['`NO_COLOR`, `FORCE_COLOR`', 'disable or enable colored output'],
    ['`COMPOSE_FILE`', 'Compose files to deploy if none are specified, separated by `:`'],
    ['`COMPOSE_PROJECT_NAME`', 'stack name for `skein deploy`, unless `--name` is given'],
    ['`COMPOSE_PROFILES`', 'Compose profiles to enable, equivalent to `--profile`'],
    [
      '`DOCKER_CONFIG`',
      'directory that contains the `config.json` file with your registry credentials',
    ],
  ],
)}

## Exit codes
${table(['code', 'meaning'], exitCodes())}
`
}

function exitCodes(): string[][] {
  return [...EXIT_HELP.matchAll(/^ {2}(\d+) +(.+)$/gm)].map(([, code = '', text = '']) => [
    code,
    text,
  ])
}

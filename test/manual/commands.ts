// Generates docs/reference/commands.md from the CLI's command and flag declarations.
import type { Command } from 'commander'
import { EXIT_HELP } from '../../cli/failure.ts'
import { TREE } from '../../cli/tree.ts'
import { EXAMPLES } from '../../services/help/examples.ts'
import { type BuiltCommand, builtCommands } from '../support/built-commands.ts'
import { type FlagSet, flagList, flagsText, LIST_FLAGS, WAIT_FLAGS } from './command-flags.ts'
import { table } from './table.ts'

export async function commandsPage(): Promise<string> {
  const commands = await builtCommands()
  const single = commands.filter(({ path }) => !path.includes(' ') && path !== 'daemon')
  const groups = TREE.filter(entry => 'children' in entry).map(({ name, summary }) => ({
    heading: `## skein ${name}\n${capital(summary)}.`,
    inside: commands.filter(({ path }) => path.startsWith(`${name} `)),
  }))
  const order = [...single, ...groups.flatMap(({ inside }) => inside)]
  const section = (built: BuiltCommand): string =>
    sectionOf(built, order.slice(0, order.indexOf(built)))
  const sections = groups.map(({ heading, inside }) =>
    [heading, ...inside.map(section)].join('\n\n'),
  )
  return `# Command-line reference

Add \`--help\` to any command to see its flags and examples. Where Docker has an equivalent command (\`docker swarm\`, \`docker node\`,
\`docker service\` and \`docker stack\`), Skein uses the same flags and output. To enable completion of commands, flags and object names, run
\`source <(skein completion bash)\`. Scripts for zsh and fish are also available. For the options of \`skein daemon\`, see
[configuration.md](configuration.md).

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

## Top-level commands
${single.map(section).join('\n\n')}

${sections.join('\n\n')}
`
}

function exitCodes(): string[][] {
  return [...EXIT_HELP.matchAll(/^ {2}(\d+) +(.+)$/gm)].map(([, code = '', text = '']) => [
    code,
    text,
  ])
}

/** @param earlier the commands that precede this one on the page */
function sectionOf(
  { path, entry, command }: BuiltCommand,
  earlier: readonly BuiltCommand[],
): string {
  const aliases = (entry.aliases ?? []).filter(name => name !== USUAL_ALIASES[entry.name])
  const also =
    aliases.length === 0 ? '' : ` Aliases: ${aliases.map(name => `\`${name}\``).join(', ')}.`
  const description = capital(command.description() || entry.summary).replace(/\.$/, '')
  const original = earlier.find(each => EXAMPLES[each.path] === EXAMPLES[path])
  const heading = `### skein ${path}${argumentsOf(command)}`
  if (original) return `${heading}\nThe same as ${linkTo(original)}.`
  const sets = earlier.map(
    (each): FlagSet => ({
      reference: `the flags of ${linkTo(each)}`,
      options: visible(each.command),
    }),
  )
  return [
    `${heading}\n${description}.${also}`,
    examplesOf(path),
    flagsText(path, visible(command), sets),
  ]
    .filter(Boolean)
    .join('\n\n')
}

/** The aliases that the conventions state once. */
const USUAL_ALIASES: Readonly<Record<string, string>> = { ls: 'list', rm: 'remove' }

const visible = ({ options }: Command): Command['options'] =>
  options.filter(({ hidden }) => !hidden)

function linkTo({ path, command }: BuiltCommand): string {
  const anchor = `skein ${path}${argumentsOf(command)}`
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-')
  return `[\`skein ${path}\`](#${anchor.toLowerCase()})`
}

/** The commands whose simplest example says something that their description does not. */
const TELLING = [
  'completion',
  'context use',
  'deploy',
  'node rm',
  'node unfence',
  'service revert',
  'swarm join-token',
  'swarm unlock',
  'volume restore',
]

/** Omits an example that passes at most a name, because it only repeats the heading. */
function examplesOf(path: string): string {
  const lines = (EXAMPLES[path] ?? [])
    .filter(([, args]) => TELLING.includes(path) || !/^(\w[\w-]*)?$/.test(args))
    .map(([description, args]) => `# ${description}\nskein ${path} ${args}`)
  return lines.length === 0 ? '' : ['```', ...lines, '```'].join('\n')
}

function argumentsOf(command: Command): string {
  return command.registeredArguments
    .map(argument => {
      const name = `${argument.name()}${argument.variadic ? '...' : ''}`
      return argument.required ? ` \\<${name}>` : ` [${name}]`
    })
    .join('')
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

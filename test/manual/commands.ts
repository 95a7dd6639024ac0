// Generates docs/reference/commands.md from the CLI's command and flag declarations.
import type { Command, Option } from 'commander'
import { EXIT_HELP } from '../../cli/failure.ts'
import { groupOptions } from '../../cli/tree/option-groups.ts'
import { TREE } from '../../cli/tree.ts'
import { formatExamples } from '../../services/help/examples.ts'
import { type BuiltCommand, builtCommands } from '../support/built-commands.ts'
import { cell, table } from './table.ts'

export async function commandsPage(): Promise<string> {
  const commands = await builtCommands()
  const sections = TREE.filter(entry => 'children' in entry).map(({ name, summary }) => {
    const inside = commands.filter(({ path }) => path.startsWith(`${name} `))
    return `## skein ${name}\n${capital(summary)}.\n\n${inside.map(section).join('\n\n')}`
  })
  const single = commands.filter(({ path }) => !path.includes(' ') && path !== 'daemon')
  return `# Command-line reference

Add \`--help\` to any command to see its flags and examples. Where Docker has an equivalent command (\`docker swarm\`, \`docker node\`,
\`docker service\` and \`docker stack\`), Skein uses the same flags and output. To enable completion of commands, flags and object names, run
\`source <(skein completion bash)\`. Scripts for zsh and fish are also available. For the options of \`skein daemon\`, see
[configuration.md](configuration.md).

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

function section({ path, entry, command }: BuiltCommand): string {
  const also = (entry.aliases ?? []).map(name => `\`${name}\``).join(', ')
  const options = command.options.filter(option => !option.hidden)
  const groups = groupOptions(path, options)
  const tables = [...groups].flatMap(([heading, group]) => {
    const rows = group.map(option => [`\`${option.flags}\``, cell(describe(option))])
    return [
      ...(groups.size > 1 ? ['', `**${heading}**`] : []),
      '',
      table(['flag', 'description'], rows),
    ]
  })
  const description = capital(command.description() || entry.summary).replace(/\.$/, '')
  return [
    `### skein ${path}${argumentsOf(command)}`,
    `${description}.${also === '' ? '' : ` Aliases: ${also}.`}`,
    '',
    '```',
    formatExamples(path),
    '```',
    ...tables,
  ].join('\n')
}

function argumentsOf(command: Command): string {
  return command.registeredArguments
    .map(argument => {
      const name = `${argument.name()}${argument.variadic ? '...' : ''}`
      return argument.required ? ` \\<${name}>` : ` [${name}]`
    })
    .join('')
}

function describe({ description, defaultValue, argChoices }: Option): string {
  const choices = argChoices ? `: ${argChoices.join(', ')}` : ''
  const isShown = typeof defaultValue === 'string' || typeof defaultValue === 'number'
  const byDefault = isShown && defaultValue !== '' ? ` (default: ${defaultValue})` : ''
  return `${description}${choices}${byDefault}`
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

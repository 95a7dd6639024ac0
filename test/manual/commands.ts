// Generates the pages in docs/reference/commands/ from the CLI's command and flag declarations.
import type { Command } from 'commander'
import { TREE } from '../../cli/tree.ts'
import { EXAMPLES } from '../../services/help/examples.ts'
import { type BuiltCommand, builtCommands } from '../support/built-commands.ts'
import { type FlagSet, flagsText } from './command-flags.ts'

/** The commands that share a page. */
export interface CommandGroup {
  /** The page's file name, without the extension. */
  readonly name: string
  readonly title: string
  readonly summary: string
}

export const TOP_LEVEL: CommandGroup = {
  name: 'top-level',
  title: 'Top-level commands',
  summary: 'these commands belong to no group',
}
export const GROUPS: readonly CommandGroup[] = TREE.filter(entry => 'children' in entry).map(
  ({ name, summary }) => ({ name, title: `skein ${name}`, summary }),
)

export async function commandGroupPage(group: CommandGroup): Promise<string> {
  const commands = await builtCommands()
  const order = [TOP_LEVEL, ...GROUPS].flatMap(each => commandsOf(each, commands))
  const sections = commandsOf(group, commands).map(built =>
    sectionOf(built, order.slice(0, order.indexOf(built))),
  )
  return `# ${group.title}

${capital(group.summary)}. The [command-line reference](../commands.md) lists the other commands, the global flags and the exit codes.

${sections.join('\n\n')}
`
}

/** Leaves out `skein daemon`, whose options are in the configuration reference. */
export function commandsOf(
  group: CommandGroup,
  commands: readonly BuiltCommand[],
): readonly BuiltCommand[] {
  return commands.filter(({ path }) => path !== 'daemon' && groupNameOf(path) === group.name)
}

const groupNameOf = (path: string): string =>
  path.includes(' ') ? path.slice(0, path.indexOf(' ')) : TOP_LEVEL.name

/** @param earlier the commands that precede this one in the reference */
function sectionOf(
  { path, entry, command }: BuiltCommand,
  earlier: readonly BuiltCommand[],
): string {
  const aliases = (entry.aliases ?? []).filter(name => name !== USUAL_ALIASES[entry.name])
  const also =
    aliases.length === 0 ? '' : ` Aliases: ${aliases.map(name => `\`${name}\``).join(', ')}.`
  const description = capital(command.description() || entry.summary).replace(/\.$/, '')
  const original = earlier.find(each => EXAMPLES[each.path] === EXAMPLES[path])
  const heading = `## skein ${path}${argumentsOf(command)}`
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

/** @param directory the path from the linking page to the command pages */
export function linkTo(
  { path, command }: BuiltCommand,
  directory = '',
  text = `skein ${path}`,
): string {
  const anchor = `skein ${path}${argumentsOf(command)}`
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-')
  return `[\`${text}\`](${directory}${groupNameOf(path)}.md#${anchor.toLowerCase()})`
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

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

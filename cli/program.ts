import { Command } from 'commander'
import { nearest } from '../services/format/suggest.ts'
import { examplesHelp } from '../services/help/examples.ts'
import { capitalize } from '../services/kinds/enum-names.ts'
import type { CommandContext } from './context.ts'
import { EXIT_HELP, type Failure, usage } from './failure.ts'
import {
  type CommandGroup,
  entriesAlong,
  findEntry,
  type LeafCommand,
  type CommandEntry,
} from './tree/entry.ts'
import { groupedOptionsHelp } from './tree/option-groups.ts'
import { COMMAND_SECTIONS, TREE } from './tree.ts'

/**
 * Builds the commander program for one invocation. If the words name a command, the program has
 * only that one. Otherwise it has stubs that provide names and summaries for the help.
 * @param words the arguments after the global flags
 * @returns the program, the invoked command, and the arguments to pass to the program
 */
export async function programFor(
  context: CommandContext,
  words: readonly string[],
): Promise<{
  readonly program: Command
  readonly called: Command | undefined
  readonly words: readonly string[]
}> {
  const program = rootCommand(context)
  let called: Command | undefined
  const along = entriesAlong(TREE, words)
  const isInvocation = along.some(entry => !('children' in entry))
  const needed = (entries: readonly CommandEntry[]): readonly CommandEntry[] =>
    isInvocation ? entries.filter(entry => along.includes(entry)) : entries
  const build = async (entry: CommandEntry): Promise<Command> => {
    if ('children' in entry) {
      const group = groupCommand(entry, context)
      for (const child of needed(entry.children)) group.addCommand(await build(child))
      return group
    }
    if (entry !== along.at(-1)) return stub(entry)
    called = await loadCommand(context, entry, pathOf(words).join(' '))
    return called
  }
  for (const entry of needed(TREE))
    program.commandsGroup(headingOf(entry)).addCommand(await build(entry))
  program.addCommand(new Command('daemon').summary('run the Skein daemon on this node'))
  return {
    program,
    called,
    words: called === undefined ? words : normalizeBooleanFlags(words, called),
  }
}

function headingOf(entry: CommandEntry): string {
  const section = Object.entries(COMMAND_SECTIONS).find(([, entries]) => entries.includes(entry))
  return `${section?.[0]}:`
}

function rootCommand(context: CommandContext): Command {
  const program = configureCommand(new Command('skein'), context)
    .description('Run containers across a cluster of Docker hosts')
    .version(context.version, '-v, --version', 'print the version and exit')
    .option(
      '-H, --host <address>',
      'daemon to connect to: unix://, https:// or ssh:// (env: SKEIN_HOST)',
    )
    .option(
      '-c, --context <name>',
      'context to use instead of the current one (env: SKEIN_CONTEXT)',
    )
    .option('--color <when>', 'when to use colored output: auto, always or never')
    .option('--progress <mode>', 'progress output: auto, tty, plain or quiet (env: SKEIN_PROGRESS)')
    .option('--debug', 'print stack traces for errors')
    .enablePositionalOptions()
    .addHelpText('after', EXIT_HELP)
    .addHelpText('after', '\nAdd --help to any command to see its options and examples.')
  program.action(() => program.outputHelp())
  return program
}

function groupCommand(entry: CommandGroup, context: CommandContext): Command {
  const group = configureCommand(new Command(entry.name), context)
    .aliases([...(entry.aliases ?? [])])
    .summary(entry.summary)
    .description(capitalize(entry.summary))
    .enablePositionalOptions()
  group.action(() => group.outputHelp())
  return group
}

/**
 * Creates a placeholder whose only purpose is to list the command in the help. Commander never runs
 * it.
 */
function stub(entry: LeafCommand): Command {
  return new Command(entry.name).summary(entry.summary).allowUnknownOption()
}

async function loadCommand(
  context: CommandContext,
  entry: LeafCommand,
  path: string,
): Promise<Command> {
  const { command } = await entry.load()
  return configureCommand(command(context), context)
    .aliases(entry.aliases ?? [])
    .summary(entry.summary)
    .configureHelp(groupedOptionsHelp(path))
    .addHelpText('after', () => examplesHelp(path))
}

/**
 * Configures commander to throw errors instead of exiting the process, and to write its output to
 * the context's streams.
 */
function configureCommand(command: Command, context: CommandContext): Command {
  return command
    .exitOverride()
    .helpCommand(false)
    .showSuggestionAfterError()
    .configureOutput({
      writeOut: text => context.stdout.write(text),
      writeErr: () => undefined,
      getOutHelpWidth: () => context.stdout.columns,
      getErrHelpWidth: () => context.stderr.columns,
    })
}

/**
 * Rewrites boolean flags such as `--detach=false`, which Docker accepts, to the forms that
 * commander supports (`--detach` and `--no-detach`). Arguments that are passed through to a
 * container are left unchanged.
 */
export function normalizeBooleanFlags(
  words: readonly string[],
  command: Command,
): readonly string[] {
  const result: string[] = []
  const passesArgsThrough =
    ['create', 'exec'].includes(command.name()) && command.registeredArguments.length > 1
  let depth = words.indexOf(command.name())
  if (depth < 0) depth = words.findIndex(word => command.aliases().includes(word))
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? ''
    if (at > depth && (word === '--' || (passesArgsThrough && !word.startsWith('-')))) {
      return [...result, ...words.slice(at)]
    }
    const match = /^(--?[a-z][a-z-]*)=(true|false|1|0)$/.exec(word)
    const option = command.options.find(
      each => each.long === (match?.[1] ?? word) || each.short === (match?.[1] ?? word),
    )
    const isBoolean = option !== undefined && !option.required && !option.optional
    if (match !== null && isBoolean) {
      const isTrue = match[2] === 'true' || match[2] === '1'
      if (isTrue) result.push(match[1] ?? '')
      else {
        const negation = `--no-${option.name()}`
        if (option.negate) continue
        if (command.options.some(each => each.long === negation)) result.push(negation)
      }
      continue
    }
    result.push(word)
    const takesNext = option !== undefined && option.required && match === null
    if (takesNext && at > depth) {
      at++
      const next = words[at]
      if (next !== undefined) result.push(next)
    }
  }
  return result
}

/** Returns the canonical path of the invoked command, e.g. `service ls` for `service list -q`. */
export function pathOf(words: readonly string[]): readonly string[] {
  return entriesAlong(TREE, words).map(({ name }) => name)
}

/**
 * Checks that the words refer to a known command.
 * @throws Failure (a usage error) if the command does not exist
 */
export function requireKnownCommand(words: readonly string[]): void {
  const along = entriesAlong(TREE, words)
  const [last, word] = [along.at(-1), words[along.length]]
  if (word === undefined || word.startsWith('-') || words[0] === 'daemon') return
  if (last && !('children' in last)) return
  const path = ['skein', ...pathOf(words)]
  if (last?.advice?.words.includes(word))
    throw usage(`unknown command: ${[...path, word].join(' ')}`, last.advice.next)
  throw unknownCommandError(path, word, last?.children ?? TREE)
}

function unknownCommandError(
  path: readonly string[],
  word: string,
  known: readonly CommandEntry[],
): Failure {
  const near = nearest(
    word,
    known.map(({ name }) => name),
  )
  // A command of that very name is a better guess: `stack restart` does not mean `stack start`.
  const exact = TREE.flatMap(entry => {
    if (!('children' in entry)) return entry.name === word ? `skein ${word}` : []
    return findEntry(entry.children, word) ? `skein ${entry.name} ${word}` : []
  })
  const guess = exact.length === 1 ? exact[0] : near && [...path, near].join(' ')
  return usage(
    `unknown command: ${[...path, word].join(' ')}`,
    ...(guess ? [`did you mean: ${guess}`] : []),
    `${path.join(' ')} --help`,
  )
}

// Extracts the commands that Skein's messages suggest to users. It scans the source code, so new
// messages are covered automatically.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { BuiltCommand } from '../support/built-commands.ts'

export interface Advice {
  /** The source location, e.g. `manager/nodes/ca/server.ts:110`. */
  readonly place: string
  /**
   * The message text from the program name onward, with each interpolated expression replaced by
   * VALUE. The command may be followed by prose.
   */
  readonly text: string
}

const root = resolve(import.meta.dirname, '../..')
const SOURCE_DIRS = ['cli', 'daemon', 'manager', 'agent', 'services', 'runtime']
const COMMENT = /^\s*(\*|\/\/|\/\*)/
/** Matches only innermost `${...}` interpolations, because template literals can be nested. */
const INTERPOLATION = /\$\{[^{}]*\}/g
/**
 * Each pattern matches from the program name to the end of the string literal. The match may
 * contain a quoted value.
 */
const COMMANDS = {
  skein: /(?<![\w./-])(?=(skein [a-z][^'"`\\]*(?:(?<= )"[^"]*"[^'"`\\]*)?))/g,
  docker: /(?<![\w./-])(?=(docker [a-z-][^'"`\\]*))/g,
} as const
type Program = keyof typeof COMMANDS
/** Matches sentences in which "skein" is the subject rather than the start of a command. */
const NAMES_ITSELF = /^skein (is|lacks|has|for)\b/
/** The literal values that messages may use for enumerated arguments, by command. */
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  'swarm join-token': ['worker', 'manager'],
  'context use': ['default'],
  completion: ['bash', 'zsh', 'fish'],
}

export function printedAdvice(program: Program = 'skein'): readonly Advice[] {
  return SOURCE_DIRS.flatMap(dir =>
    readdirSync(join(root, dir), { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts'))
      .flatMap(file => adviceIn(join(dir, file), program)),
  )
}

function adviceIn(file: string, program: Program): readonly Advice[] {
  const lines = readFileSync(join(root, file), 'utf8').split('\n')
  return lines.flatMap((line, index) =>
    COMMENT.test(line)
      ? []
      : [...replaceInterpolations(line).matchAll(COMMANDS[program])]
          .map(([, text = '']) => ({ place: `${file}:${index + 1}`, text }))
          .filter(({ text }) => !NAMES_ITSELF.test(text)),
  )
}

function replaceInterpolations(line: string): string {
  const next = line.replace(INTERPOLATION, 'VALUE')
  return next === line ? line : replaceInterpolations(next)
}

/**
 * Returns the reason why the command at the start of `text` cannot run as printed, or undefined if
 * the command is valid.
 */
export function commandLineError(
  text: string,
  commands: readonly BuiltCommand[],
): string | undefined {
  const [, ...words] = wordsOf(text)
  const path = [words.slice(0, 2).join(' '), words[0] ?? '', words.slice(0, 3).join(' ')]
  const built = commands.find(({ spellings }) => spellings.some(each => path.includes(each)))
  if (!built) return `there is no command ${path[0]}`
  const { options, registeredArguments } = built.command
  const left = words.slice(built.path.split(' ').length)
  let given = 0
  for (let word = left.shift(); word !== undefined; word = left.shift()) {
    if (word.startsWith('-')) {
      const [flag, value] = word.split('=', 2)
      if (flag === '--help') return undefined
      const option = options.find(({ long, short }) => long === flag || short === flag)
      if (!option) return `${built.path} has no flag ${flag}`
      if (option.required && value === undefined && left.shift() === undefined)
        return `${flag} needs a value`
    } else if (isArgument(word) || CHOICES[built.path]?.includes(word)) given += 1
    else if (word === '…') continue
    else break
  }
  const needed = registeredArguments.filter(({ required }) => required).length
  if (given < needed) return `${built.path} needs ${needed} arguments, not ${given}`
  const most = registeredArguments.some(({ variadic }) => variadic)
    ? Infinity
    : registeredArguments.length
  return given > most ? `${built.path} takes ${most} arguments, not ${given}` : undefined
}

/** Splits a command into words, stopping at punctuation or at the end of the text. */
export function wordsOf(text: string): readonly string[] {
  const words: string[] = []
  for (const word of text.match(/"[^"]*"|\S+/g) ?? []) {
    const bare = word.replace(/[;,.:)]+$/, '')
    if (bare !== '') words.push(bare)
    if (bare !== word) break
  }
  return words
}

/** Reports whether a word is an interpolated value, a quoted value or an upper-case placeholder. */
export function isArgument(word: string): boolean {
  return /^[A-Z]+(=[A-Z]+)?$|VALUE|^"/.test(word)
}

// Builds the command that is equivalent to a form.
import { shellQuote } from '../../../runtime/text.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { commandText } from './values.ts'

/** A word of a command. A word that contains a confidential value also has a masked form. */
export type CommandWord = string | { readonly text: string; readonly masked: string }

/** A command that is longer than this has each flag on its own line. */
const WIDTH = 40

/** Formats commands for a shell. Each command runs only if the previous one has succeeded. */
export function shellLine(
  commands: readonly (readonly CommandWord[])[],
  isRevealed: boolean,
): string {
  const textOf = (word: CommandWord): string =>
    typeof word === 'string' ? word : isRevealed ? word.text : word.masked
  const lineOf = (words: readonly string[]): string => {
    const separator = commandText(words).length > WIDTH ? ' \\\n  ' : ' '
    return words
      .map(word => (word.startsWith('--') ? separator : ' ') + shellQuote(word))
      .join('')
      .trimStart()
  }
  return commands.map(words => lineOf(words.map(textOf))).join(' &&\n')
}

/** Formats the long syntax of a flag. Options without a value are omitted. */
export function csvOptions(
  options: readonly (readonly [key: string, value: string | number | boolean | undefined])[],
): string {
  return options
    .filter(([, value]) => value)
    .map(([key, value]) => (value === true ? key : `${key}=${value}`))
    .map(field => (/[",]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field))
    .join(',')
}

export function stackLabels(stack: string): Readonly<Record<string, string>> {
  return stack.trim() === '' ? {} : { [STACK_LABEL]: stack.trim() }
}

export function labelFlags(labels: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(labels).flatMap(([key, value]) => ['--label', `${key}=${value}`])
}

export function createNetworkCommand(name: string, stack: string): readonly string[] {
  return ['skein', 'network', 'create', '--attachable', ...labelFlags(stackLabels(stack)), name]
}

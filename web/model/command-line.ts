import { shellQuote } from '../../runtime/text.ts'

/** A string or number is the flag's value, and `true` is a switch. Other values omit the flag. */
export type CommandFlags = Readonly<Record<string, string | number | boolean | undefined>>

/** Builds a shell-quoted command line. Flags with an empty value are omitted. */
export function commandLine(
  command: string,
  flags: CommandFlags,
  ...operands: readonly string[]
): string {
  const words = Object.entries(flags).flatMap(([flag, value]) => {
    if (value === undefined || value === false || value === '') return []
    return value === true ? [flag] : [flag, String(value)]
  })
  return [command, ...[...words, ...operands].map(shellQuote)].join(' ')
}

import type { BuiltCommand } from '../support/built-commands.ts'

/** Reports unknown commands and flags in a line such as `skein service scale web=5   # comment`. */
export function unknownNames(line: string, commands: readonly BuiltCommand[]): readonly string[] {
  const [, first = '', second = '', third = ''] = line.split(/\s+/)
  const built = commands.find(({ spellings }) =>
    spellings.some(path => `${first} ${second} ${third} `.startsWith(`${path} `)),
  )
  if (!built) return [`no command ${first} ${second}`]
  const known = built.command.options.flatMap(({ long, short }) => [long, short])
  const words = line.replace(/\s#\s.*$|\$\(.*?\)/g, '').split(/\s+/)
  // The words after the target of `exec` or `run` belong to the container's command.
  const takesValue = (flag = ''): boolean =>
    built.command.options.some(each => each.required && [each.long, each.short].includes(flag))
  const isTarget = (word: string, at: number): boolean =>
    ['exec', 'run'].includes(first) && at > 1 && !word.startsWith('-') && !takesValue(words[at - 1])
  return words
    .slice(0, words.some(isTarget) ? words.findIndex(isTarget) : undefined)
    .flatMap(word => (word === '-it' ? ['-i', '-t'] : word))
    .filter(word => /^--?[a-z]/.test(word))
    .map(word => word.replace(/=.*$/, ''))
    .filter(flag => flag !== '--help' && !known.includes(flag))
    .map(flag => `no flag ${flag}`)
}

import type { Command } from 'commander'
import type { CommandFactory, CommandContext } from '../context.ts'

/**
 * A runnable command. Its module is loaded only when the command is invoked, which keeps startup
 * fast.
 */
export interface LeafCommand {
  readonly name: string
  readonly summary: string
  readonly aliases?: readonly string[]
  readonly load: () => Promise<{ readonly command: CommandFactory }>
}

export interface CommandGroup {
  readonly name: string
  readonly summary: string
  readonly aliases?: readonly string[]
  /** What to do instead of subcommands that users expect, but that do not exist. */
  readonly advice?: { readonly words: readonly string[]; readonly next: string }
  readonly children: readonly CommandEntry[]
}

export type CommandEntry = LeafCommand | CommandGroup

/** Loads a module that implements several commands, such as `secret ls` and `config ls`. */
export function shared<const Variant>(
  variant: Variant,
  load: () => Promise<{ readonly command: (context: CommandContext, variant: Variant) => Command }>,
): LeafCommand['load'] {
  return async () => {
    const { command } = await load()
    return { command: context => command(context, variant) }
  }
}

/** Finds an entry by its name or one of its aliases. */
export function findEntry<T extends LeafCommand | CommandGroup>(
  entries: readonly T[],
  name: string,
): T | undefined {
  return entries.find(entry => entry.name === name || entry.aliases?.includes(name))
}

/** Returns the entries that the leading words name, outermost first. */
export function entriesAlong(
  entries: readonly CommandEntry[],
  [word = '', ...rest]: readonly string[],
): readonly CommandEntry[] {
  const entry = findEntry(entries, word)
  if (entry === undefined) return []
  return 'children' in entry ? [entry, ...entriesAlong(entry.children, rest)] : [entry]
}

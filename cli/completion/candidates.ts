// Computes completions for the last word of a partial command line, using the command tree and the
// names of objects in the cluster.
import type { Command } from 'commander'
import { withTimeout } from '../../runtime/deadline.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { OBJECT_NAMES } from '../commands/get.ts'
import type { CommandContext } from '../context.ts'
import { ContextStore, DEFAULT_CONTEXT } from '../contexts/store.ts'
import { readGlobals } from '../globals.ts'
import { TREE } from '../tree.ts'
import { entriesAlong, type LeafCommand } from '../tree/entry.ts'

/** Timeout for fetching object names. It is short because the user is waiting at the prompt. */
const NAMES_MS = 500
/** Commands that do not take the name of an existing object as their first argument. */
const NAMELESS = new Set(['create', 'ls', 'deploy', 'config', 'status', 'repair'])

/**
 * Returns the completions for a partial command line.
 * @param words the words after `skein`; the last word is the one being typed and may be empty
 * @returns the completions that start with the last word; empty if the shell should complete file
 * names instead
 */
export async function candidates(
  context: CommandContext,
  words: readonly string[],
): Promise<readonly string[]> {
  const typed = words.at(-1) ?? ''
  if (words.length === 2 && ['-c', '--context'].includes(words[0] ?? ''))
    return withPrefix(typed, await namesOf(context, 'context'))
  const { rest: before } = readGlobals(words.slice(0, -1), {})
  const [first] = before
  if (first === undefined) return withPrefix(typed, [...TREE.map(({ name }) => name), 'help'])
  if (first === 'help') return candidates(context, [...before.slice(1), typed])
  const along = entriesAlong(TREE, before)
  const [entry, rest] = [along.at(-1), before.slice(along.length)]
  if (entry === undefined) return []
  if (!('children' in entry))
    return leafCandidates(context, entry, along.at(-2)?.name ?? kindOf(entry.name), rest, typed)
  return withPrefix(typed, rest.length === 0 ? entry.children.map(({ name }) => name) : [])
}

async function leafCandidates(
  context: CommandContext,
  leaf: LeafCommand,
  kind: string,
  before: readonly string[],
  typed: string,
): Promise<readonly string[]> {
  const { command } = await leaf.load()
  const { options } = command(context)
  if (typed.startsWith('-')) return withPrefix(typed, flagsOf(options))
  const last = before.at(-1) ?? ''
  const option = options.find(each => each.long === last || each.short === last)
  if (option?.required === true || NAMELESS.has(leaf.name)) return []
  return withPrefix(typed, await namesOf(context, kind))
}

function flagsOf(options: Command['options']): readonly string[] {
  return [...options.flatMap(each => (each.hidden ? [] : (each.long ?? []))), '--help'].toSorted()
}

/** Returns the kind of object that a top-level command accepts as its argument. */
function kindOf(name: string): string {
  if (name === 'logout') return 'context'
  return ['why', 'logs', 'ps'].includes(name) ? 'service' : ''
}

/**
 * Lists the names of all objects of a kind. Returns an empty list if the cluster does not respond
 * in time.
 */
async function namesOf(context: CommandContext, kind: string): Promise<readonly string[]> {
  if (kind === 'context') return [DEFAULT_CONTEXT, ...new ContextStore(context.env).names()]
  if (!Object.hasOwn(OBJECT_NAMES, kind)) return []
  const list = OBJECT_NAMES[kind as keyof typeof OBJECT_NAMES]
  const fetchNames = async (): Promise<readonly string[]> => list(await context.connect())
  const names = await withTimeout(
    context.clock,
    NAMES_MS,
    'listing object names',
    fetchNames(),
  ).catch(() => [])
  return names.toSorted(naturalCompare)
}

function withPrefix(typed: string, all: readonly string[]): readonly string[] {
  return all.filter(each => each.startsWith(typed))
}

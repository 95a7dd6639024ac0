// Lists a command's flags for the reference, and refers to those that it has already listed.
import { Command, type Option } from 'commander'
import { addListOptions } from '../../cli/commands/list-options.ts'
import { addWaitOptions } from '../../cli/spec/options.ts'
import { groupOptions } from '../../cli/tree/option-groups.ts'

/** Flags that the reference lists in one place. */
export interface FlagSet {
  /** How other sections refer to the set, as Markdown. */
  readonly reference: string
  readonly options: readonly Option[]
}

export const LIST_FLAGS: FlagSet = {
  reference: 'the [list flags](../commands.md#list-flags)',
  options: addListOptions(new Command()).options,
}
export const WAIT_FLAGS: FlagSet = {
  reference: 'the [wait flags](../commands.md#wait-flags)',
  options: addWaitOptions(new Command()).options,
}
/** With fewer flags in common, a reference saves less than it costs the reader. */
const SHARED_MIN = 3

/** @param earlier the flags of the commands that precede this one in the reference */
export function flagsText(
  path: string,
  options: readonly Option[],
  earlier: readonly FlagSet[],
): string {
  const sets = [LIST_FLAGS, WAIT_FLAGS].filter(
    set => missing(set, options).length === 0 && shared(set, options).length > 1,
  )
  const special = options.filter(option => !sets.some(set => shared(set, [option]).length > 0))
  const base = earlier
    .map(set => ({ set, saved: shared(set, special).length - missing(set, options).length / 2 }))
    .filter(({ saved }) => saved >= SHARED_MIN)
    .toSorted((a, b) => b.saved - a.saved)[0]?.set
  const pairs = base ? listPairs(base, options) : []
  const own = special.filter(
    option =>
      !(base && shared(base, [option]).length > 0) && !pairs.some(pair => pair.includes(option)),
  )
  const absent = base ? missing(base, options).filter(option => !pairs.flat().includes(option)) : []
  const references = [
    ...sets.filter(set => !base || shared(base, set.options).length < set.options.length),
    ...(base ? [base] : []),
  ].map(({ reference }) => reference)
  const except = absent.length > 0 ? `, except ${absent.map(name).join(', ')}` : ''
  const groups = groupOptions(path, own)
  return [
    references.length > 0 ? `Accepts ${references.join(' and ')}${except}.` : '',
    pairs.length > 0
      ? `Each list flag of that command, such as \`--env\`, becomes a repeatable pair: \`--env-add\` adds or updates an entry, and \`--env-rm\` removes one. The removing flags are ${pairs.map(([, , rm]) => `\`${rm.flags}\``).join(', ')}.`
      : '',
    ...[...groups].map(([heading, group]) =>
      groups.size > 1 && !base ? `**${heading}**\n${flagList(group)}` : flagList(group),
    ),
  ]
    .filter(Boolean)
    .join('\n\n')
}

export function flagList(options: readonly Option[]): string {
  return options.map(option => `- ${describe(option)}`).join('\n')
}

function describe({ flags, description, defaultValue, argChoices }: Option): string {
  const choices = argChoices ? `: ${argChoices.join(', ')}` : ''
  const isShown = typeof defaultValue === 'string' || typeof defaultValue === 'number'
  const byDefault = isShown && defaultValue !== '' ? ` (default: ${defaultValue})` : ''
  return `\`${flags}\`: ${description.replaceAll('<', '&lt;')}${choices}${byDefault}`
}

const name = ({ long }: Option): string => `\`${long}\``

/** Returns the options that the set describes in exactly the same way. */
function shared(set: FlagSet, options: readonly Option[]): readonly Option[] {
  return options.filter(option => set.options.some(each => describe(each) === describe(option)))
}

/** Returns the flags of the set that the command does not have. */
function missing(set: FlagSet, options: readonly Option[]): readonly Option[] {
  return set.options.filter(({ flags }) => !options.some(option => option.flags === flags))
}

/** Returns each flag of the set that the command replaces with an `-add` and an `-rm` flag. */
function listPairs(
  set: FlagSet,
  options: readonly Option[],
): readonly (readonly [Option, Option, Option])[] {
  return missing(set, options).flatMap(option => {
    const [add, rm] = ['add', 'rm'].map(end =>
      options.find(({ long }) => long === `${option.long}-${end}`),
    )
    return add && rm ? [[option, add, rm] as const] : []
  })
}

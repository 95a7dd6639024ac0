// Suggests the object that a user meant. A suggestion only ever appears in an error message.
import type { Command } from 'commander'
import { hasCode } from '../runtime/errors.ts'
import { nearest } from '../services/format/suggest.ts'
import { nameOf } from '../services/kinds/object-names.ts'
import type { Api } from './connection.ts'
import { Failure } from './failure.ts'

const SUGGESTIONS_MAX = 3
/** How the help refers to an argument that can contain the name of a service. */
const SERVICE_WORDS = /\b(?:service|task|job)\b/

/**
 * Returns the next step for a name that is mistyped or lacks its stack's prefix, if there is one.
 * @param names from a list call, so that they include only what the caller may view
 */
export function didYouMean(reference: string, names: readonly string[]): string | undefined {
  const [, name = '', slot = ''] = /^([^.]*)(.*)$/s.exec(reference) ?? []
  const whole = similarNames(reference, names)
  const found = whole.length > 0 ? whole : similarNames(name, names).map(each => each + slot)
  const others = found.filter(each => each !== reference).slice(0, SUGGESTIONS_MAX)
  return others.length === 0 ? undefined : `did you mean ${others.join(' or ')}?`
}

export async function serviceNames({ control }: Api): Promise<readonly string[]> {
  return (await control.listServices({})).services.map(nameOf)
}

function similarNames(reference: string, names: readonly string[]): readonly string[] {
  const inStacks = (name: string): readonly string[] =>
    names.filter(each => each.endsWith(`_${name}`)).toSorted()
  if (names.includes(reference)) return [reference]
  if (inStacks(reference).length > 0) return inStacks(reference)
  const near = nearest(reference, names)
  if (near !== undefined) return [near]
  const unprefixed = nearest(
    reference,
    names.map(each => each.replace(/^[^_]*_/, '')),
  )
  return unprefixed === undefined ? [] : inStacks(unprefixed)
}

/**
 * Adds a suggestion if the managers did not find a service that was passed to `command`.
 * @returns the error to report
 */
export async function withServiceSuggestion(
  error: unknown,
  command: Command,
  listServices: () => Promise<readonly string[]>,
): Promise<unknown> {
  const references = serviceReferences(command)
  if (!hasCode(error, 'NotFound') || references.length === 0) return error
  const names = await listServices().catch(() => [])
  const suggestion = references.map(each => didYouMean(each, names)).find(Boolean)
  return suggestion ? new Failure(error.message, { next: [suggestion], cause: error }) : error
}

/** Returns the arguments and flag values that the help describes as a service, task or job. */
function serviceReferences(command: Command): readonly string[] {
  const values: unknown[] = [
    ...command.registeredArguments.flatMap((argument, at): unknown =>
      SERVICE_WORDS.test(`${argument.name()} ${argument.description}`)
        ? command.processedArgs[at]
        : [],
    ),
    ...command.options
      .filter(({ flags }) => SERVICE_WORDS.test(flags))
      .map((option): unknown => command.getOptionValue(option.attributeName())),
  ]
  return values.filter(value => typeof value === 'string')
}

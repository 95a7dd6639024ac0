// Nodes expand Go templates in environment values and volume settings. Programs in containers use
// the same braces for their own templates, which must reach them unchanged.
import { isExpandable } from '../../template/expand.ts'
import { isTemplate } from '../../template/parser.ts'
import type { Reader } from './reader.ts'

/** A template that expands to two opening braces. */
const BRACES = '{{"{{"}}'
const FIELD = /\.(?:Service|Node|Task)\b/
const ROOT_FIELD = /(?<![\w)\]])\.(?:Service|Node|Task)\b/

/**
 * The value of an environment variable for a spec. It is Skein's template if it uses `.Service`,
 * `.Node` or `.Task` and can be expanded as a whole; all other braces are escaped.
 */
export function envValue(key: string, value: string, at: Reader): string {
  if (!isTemplate(value)) return value
  const actions = value.match(/\{\{[^}]*/g) ?? []
  if (actions.some(action => FIELD.test(action)) && isExpandable(value)) return value
  if (actions.some(action => ROOT_FIELD.test(action)))
    at.warn(`${key} is passed on as written: it is not a valid template of the task's fields`)
  return escaped(value)
}

/** Labels or driver options of a volume for a spec: templates that would fail are escaped. */
export function mountValues(
  values: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(values).map(([key, text]) => [key, isExpandable(text) ? text : escaped(text)]),
  )
}

/** The text of a compose file for a value whose braces are all escaped. */
export function unescaped(value: string): string {
  return isTemplate(value.replaceAll(BRACES, '')) ? value : value.replaceAll(BRACES, '{{')
}

function escaped(value: string): string {
  return value.replaceAll('{{', BRACES)
}

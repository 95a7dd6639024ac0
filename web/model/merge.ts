// Applies the user's edit of a field to the value that is stored now.
import { equal } from '../../runtime/equal.ts'

export interface FieldEdit<T> {
  /** The stored value when the user made the edit. */
  readonly base: T
  readonly value: T
}

/** What separates the items of a list that is edited as text. */
export type Separator = '\n' | ', '

/**
 * A list keeps the items that were added elsewhere since the edit, and loses those that were
 * removed. Any other value is replaced by the user's.
 */
export function merged<T>(stored: T, { base, value }: FieldEdit<T>, separator?: Separator): T {
  if (equal(stored, base)) return value
  if (Array.isArray(stored) && Array.isArray(base) && Array.isArray(value))
    return mergedList(stored, base, value) as T
  if (!separator) return value
  const itemsOf = (text: T): readonly string[] =>
    text === ''
      ? []
      : String(text)
          .split(separator.charAt(0))
          .map(item => item.trim())
  return mergedList(itemsOf(stored), itemsOf(base), itemsOf(value)).join(separator) as T
}

/** The user's items come last, so that they win where a later item overrides an earlier one. */
function mergedList<T>(stored: readonly T[], base: readonly T[], edited: readonly T[]): T[] {
  const has = (list: readonly T[], item: T): boolean => list.some(each => equal(each, item))
  return [
    ...stored.filter(item => !has(base, item) && !has(edited, item)),
    ...edited.filter(item => has(stored, item) || !has(base, item)),
  ]
}

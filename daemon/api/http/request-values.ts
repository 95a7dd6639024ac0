// Limits the number of values in a request body before it is parsed on the daemon's thread.
import { StatusError } from '../../../runtime/errors.ts'
import { LIMITS } from '../../../services/spec/limits.ts'

const { most: MAX_VALUES } = LIMITS.requestValues

/**
 * Counts commas and opening brackets outside strings, so an empty object or array counts twice.
 * @throws StatusError ResourceExhausted
 */
export function requireBoundedJson(text: string): void {
  if (text.length <= MAX_VALUES) return
  let count = 0
  let isInString = false
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '\\') at++
    else if (character === '"') isInString = !isInString
    else if (!isInString && (character === ',' || character === '{' || character === '[')) count++
    if (count > MAX_VALUES) throw tooManyValues()
  }
}

/** @throws StatusError ResourceExhausted */
export function parseForm(text: string): URLSearchParams {
  if (text.split('&', MAX_VALUES + 1).length > MAX_VALUES) throw tooManyValues()
  return new URLSearchParams(text)
}

export function tooManyValues(): StatusError {
  return new StatusError(
    'ResourceExhausted',
    `the request body has too many values (limit ${MAX_VALUES}); split it into several requests`,
  )
}

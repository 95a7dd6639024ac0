const SIMPLE_NAME = /^[\w.-]*$/
const MAX_DIGITS = 15
/** The order of the characters of a simple name. The empty string stands for its end. */
const BEFORE_NUMBERS = ['', '_', '-', '.']

let collator: Intl.Collator | undefined

/** Compares names so that web.2 comes before web.10. */
export function naturalCompare(a: string, b: string): number {
  if (a === b) return 0
  // Creating the collator takes a fifth of a list command's time, and few names need it.
  return (
    firstDifference(a, b) || (collator ??= new Intl.Collator('en', { numeric: true })).compare(a, b)
  )
}

/** Returns the collator's result if the first difference of two simple names decides it, or 0. */
function firstDifference(a: string, b: string): number {
  if (!SIMPLE_NAME.test(a) || !SIMPLE_NAME.test(b)) return 0
  let at = 0
  while (a[at] === b[at]) at++
  while (isDigit(a.charAt(at - 1))) at--
  return Math.sign(rankAt(a, at) - rankAt(b, at)) || 0
}

/** Ranks the character or the number at a position. A number that is too long has no rank. */
function rankAt(name: string, at: number): number {
  let end = at
  while (isDigit(name.charAt(end))) end++
  if (end > at) return end - at > MAX_DIGITS ? Number.NaN : Number(name.slice(at, end))
  const char = name.charAt(at).toLowerCase()
  const index = BEFORE_NUMBERS.indexOf(char)
  return index < 0 ? 10 ** MAX_DIGITS + char.charCodeAt(0) : index - BEFORE_NUMBERS.length
}

function isDigit(char: string): boolean {
  return char >= '0' && char <= '9'
}

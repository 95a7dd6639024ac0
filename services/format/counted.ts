/** Formats a count with a singular or plural noun: `1 task`, `3 tasks`. */
export function pluralize(number: number, noun: string, plural = `${noun}s`): string {
  return `${number} ${number === 1 ? noun : plural}`
}

/** Lists the first `most` names, and counts the rest: `a, b and 3 more`. */
export function namesText(names: readonly string[], most = 5): string {
  const more = names.length - most
  return names.slice(0, most).join(', ') + (more > 0 ? ` and ${more} more` : '')
}

// Compares the output that a page shows with a command's real output.

/** Marks text that the page leaves out. */
export const OMITTED = '…'

const DURATION =
  /\b(less than a|about an?|\d+(\.\d+)?) ?(ms|s|m|h|d|(second|minute|hour|day|week|month)s?)\b/gi
const SIZE = /\b\d+(\.\d+)? ?[kKMGT]?i?B\b/g
/** A random ID may have no digit, so it is also recognised by its length or by its noun. */
const ID =
  /\b(?=[a-z]*\d)[a-z0-9]{8,}\b|\b[a-z]{12}\b|\b[a-z]{25}\b|(?<=(checkpoint|backup) )[a-z]{8}\b/g
/** The first alternative matches task counts and HTTP statuses, which must be as shown. */
const NUMBER = /((?<![\d.])\d+\/\d+\b|^(?:HTTP\/\S+ )?[1-5]\d\d\b(?!\.))|\d+/g

/** Replaces the values that differ between runs: IDs, times, sizes and most numbers. */
function stable(line: string): string {
  return line
    .trim()
    .replace(DURATION, 'TIME')
    .replace(SIZE, 'SIZE')
    .replace(ID, 'ID')
    .replace(NUMBER, (_, exact?: string) => exact ?? '0')
    .replace(/( \*)?\s+/g, ' ')
}

/**
 * Returns the shown lines that the output lacks. The order is ignored, because progress messages
 * and rows that are sorted by ID have no fixed order.
 */
export function missingLines(shown: readonly string[], output: string): readonly string[] {
  const left = output.split(/\r?\n/)
  return shown.filter(line => {
    if (line.trim() === '' || line.trim() === OMITTED) return false
    const at = left.findIndex(real => isShownAs(real, line))
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
}

function isShownAs(real: string, shown: string): boolean {
  const pattern = stable(shown)
    .split(OMITTED)
    .map(part => RegExp.escape(part))
    .join('.*')
  return new RegExp(`^${pattern}$`).test(stable(real))
}

/**
 * Completes each abbreviated word of a command, such as `SKNTKN-1-…`, as a reader would: with the
 * most recently printed word that starts the same way.
 * @throws if no such word has been printed
 */
export function completeFrom(printed: string, command: string): string {
  return command.replace(/([\w-]+)…/g, (word, start: string) => {
    const full = printed.split(/[\s="']+/).findLast(each => each.startsWith(start))
    if (full === undefined) throw new Error(`no earlier command printed "${word}"`)
    return full
  })
}

import stringWidth from './string-width.cjs'

/**
 * As in Docker, each column is at least this wide, and every column except the last is followed by
 * GAP spaces.
 */
const MIN_WIDTH = 10
const GAP = 3

/**
 * Formats a table as Docker does (Go's tabwriter with minimum width 10 and padding 3). Each column
 * is as wide as its widest cell plus three spaces, and at least ten characters wide. The last
 * column is not padded.
 *
 * @param rows the header row followed by the data rows
 * @returns newline-terminated lines, or an empty string if there are no rows
 */
export function table(rows: readonly (readonly string[])[]): string {
  const widths: number[] = []
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      if (column === row.length - 1) continue
      widths[column] = Math.max(widths[column] ?? MIN_WIDTH, width(cell) + GAP)
    }
  }
  return rows
    .map(row => {
      const cells = row.map((cell, column) =>
        column === row.length - 1 ? cell : cell + ' '.repeat((widths[column] ?? 0) - width(cell)),
      )
      return `${cells.join('')}\n`
    })
    .join('')
}

/** Joins lines into one string, with a newline after each. */
export function linesText(lines: readonly string[]): string {
  return lines.map(line => `${line}\n`).join('')
}

/** Matches the ANSI colour codes of color.ts. */
const COLOR = new RegExp(`${String.fromCodePoint(27)}\\[[0-9;]*m`, 'g')
const NARROW = /^[\x20-\x7e…→]*$/

/** Returns the display width of a string in terminal columns. Colour codes occupy none. */
export function width(text: string): number {
  if (NARROW.test(text)) return text.length
  const plain = text.replace(COLOR, '')
  return NARROW.test(plain) ? plain.length : stringWidth(plain)
}

/** Truncates a string to `columns`, ending it with `…` if anything was removed. */
export function ellipsis(text: string, columns: number): string {
  if (width(text) <= columns) return text
  let cut = ''
  for (const character of text) {
    if (width(cut + character) > columns - 1) break
    cut += character
  }
  return `${cut}…`
}

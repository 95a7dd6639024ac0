// Browsers change the line breaks of the text in a field. These functions compensate for that.

export const hasLineBreak = (text: string): boolean => /[\r\n]/.test(text)

/** The text as a text area holds it. The clipboard has CRLF on Windows, whatever was copied. */
export const withLf = (text: string): string => text.replace(/\r\n?/g, '\n')

/**
 * Applies an edit in a text area to the original text, whose other line endings stay as they are.
 * @param edited the text area's new value
 */
export function editedText(original: string, edited: string): string {
  const units = original.match(/\r\n|./gs) ?? []
  const isAt = (at: number): boolean => withLf(units.at(at) ?? '') === edited.at(at)
  const limit = Math.min(units.length, edited.length)
  let [head, tail] = [0, 0]
  while (head < limit && isAt(head)) head++
  while (head + tail < limit && isAt(-1 - tail)) tail++
  const inserted = edited.slice(head, edited.length - tail)
  return units.slice(0, head).join('') + inserted + units.slice(units.length - tail).join('')
}

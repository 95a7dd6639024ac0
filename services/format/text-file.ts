// Decodes text files from any operating system: UTF-8 with or without a byte-order mark, UTF-16
// from Windows editors, and any line ending.
import { ParseError, type QuotingOptions } from './parse-error.ts'

/**
 * Decodes a file and normalizes its line endings to `\n`.
 * @throws ParseError that identifies the first line in an unknown encoding, because guessing the
 * encoding could silently corrupt characters
 */
export function decodeText(
  bytes: Uint8Array,
  { quotesInput = false }: QuotingOptions = {},
): string {
  return withPlainLineEnds(decoded(bytes, quotesInput))
}

function decoded(bytes: Uint8Array, quotesInput: boolean): string {
  const utf16 = utf16Of(bytes)
  if (utf16 !== undefined) return new TextDecoder(utf16).decode(bytes)
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    throw notUtf8(bytes, quotesInput)
  }
}

/**
 * Detects UTF-16 from its byte-order mark, or from the zero bytes that it uses when encoding Latin
 * letters. UTF-8 text contains no zero bytes.
 */
export function utf16Of(bytes: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  if (first !== 0 && first !== undefined && second === 0) return 'utf-16le'
  return first === 0 && second !== 0 && second !== undefined ? 'utf-16be' : undefined
}

function notUtf8(bytes: Uint8Array, quotesInput: boolean): ParseError {
  const lines = withPlainLineEnds(new TextDecoder().decode(bytes)).split('\n')
  const line = lines.findIndex(text => text.includes('\ufffd'))
  const windows = withPlainLineEnds(new TextDecoder('windows-1252').decode(bytes))
  const shown = (windows.split('\n')[line] ?? '').trim().slice(0, 60)
  const quote = quotesInput ? ` (decoded as Windows-1252: ${shown})` : ''
  return new ParseError(
    line + 1,
    `line ${line + 1} is not valid UTF-8${quote}; save the file as UTF-8`,
  )
}

/** Normalizes line endings, including the lone carriage return that Classic Mac OS used. */
function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replaceAll(/\r\n?/g, '\n') : text
}

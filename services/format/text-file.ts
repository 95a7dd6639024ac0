// Decodes text files from any operating system: UTF-8 with or without a byte-order mark, UTF-16
// from Windows editors, and any line ending.
import { ParseError } from './parse-error.ts'

/**
 * Decodes a file and normalizes its line endings to `\n`.
 * @throws ParseError that identifies the first line in an unknown encoding, because guessing the
 * encoding could silently corrupt characters
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    return withPlainLineEnds(decodeFile(bytes, { fatal: true }))
  } catch {
    const lines = withPlainLineEnds(decodeFile(bytes)).split('\n')
    const line = lines.findIndex(text => text.includes('\ufffd')) + 1
    throw new ParseError(line, `line ${line} is not valid UTF-8; save the file as UTF-8`)
  }
}

/** Like decodeText(), but keeps the line endings, and replaces invalid bytes unless `fatal`. */
export function decodeFile(bytes: Uint8Array, { fatal = false } = {}): string {
  return new TextDecoder(encodingOf(bytes), { fatal }).decode(bytes)
}

/** UTF-16 starts with its byte-order mark, or with a Latin letter, half of which is a zero byte. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second)) return 'utf-16be'
  return 'utf-8'
}

/** Normalizes line endings, including the lone carriage return that Classic Mac OS used. */
function withPlainLineEnds(text: string): string {
  return text.includes('\r') ? text.replaceAll(/\r\n?/g, '\n') : text
}

import { sanitize, sanitizeColored } from '../../runtime/text.ts'
import type { Sink, Stream } from '../context.ts'

/**
 * Wraps a stream and escapes any control characters in command output that could affect the
 * terminal.
 */
export function sanitizingSink(stream: Stream): Sink {
  return {
    get isTty() {
      return stream.isTty
    },
    get columns() {
      return stream.columns
    },
    get rows() {
      return stream.rows
    },
    write: text => stream.write(sanitize(text)),
    copy: text => stream.write(stream.isTty ? sanitizeColored(text) : text),
    draw: text => stream.write(text),
  }
}

// Finds the error in the last lines of a failed program. Most runtimes print it before a stack
// trace, so the last line often says nothing.

/** Only this much of a line is examined, which bounds the cost of the patterns. */
const EXAMINED_CHARACTERS = 300
// oxlint-disable-next-line no-control-regex
const COLOUR = /\u001b\[[\d;]*m/g

/** Lines that follow an error. */
const TRAILERS: readonly RegExp[] = [
  // Stack frames, the fields of an error object, and continued messages.
  /^(?:\s|[\]})]*$)/,
  // Node.js and its package managers.
  /^(?:Node\.js v\d|Require stack:|- \/|\(Use `node |error Command failed|info Visit https)/,
  /^npm (?:notice|(?:ERR!|error)(?:$| (?:code|errno|path|command|signal|workspace|location|Lifecycle|A complete log|\s)))/,
  // Python.
  /^\(Background on this error/,
  // Go.
  /^(?:goroutine \d|\[signal |created by |exit status \d|runtime stack:|[\w./*()[\]-]+\([^ ]*(?:, [^ ]+)*\)$)/,
  // Ruby.
  /^(?:Did you mean\?|Tasks: TOP|\(See full trace|\S+:\d+:in [`'][^']*'$)/,
  // PostgreSQL.
  /\b(?:DETAIL|HINT|CONTEXT|STATEMENT): {2}/,
  /\bLOG: {2}(?:database system is shut down|aborting startup|shutting down|startup process)/,
  // nginx.
  /^nginx: configuration file \S+ test failed|\[emerg\].* still could not bind/,
]
const ERROR = /(?:error|exception|fatal|panic|emerg)\b/i
/** How many lines an error message may have. */
const MESSAGE_LINES = 3

/** Returns the position of the line that best explains the failure, or -1 if there are no lines. */
function errorIndex(lines: readonly string[]): number {
  const texts = lines.map(line => line.slice(0, EXAMINED_CHARACTERS).replace(COLOUR, '').trimEnd())
  const isMessage = (text: string): boolean =>
    /^\s*\w*(?:error|exception|fatal):/i.test(text) || !TRAILERS.some(each => each.test(text))
  const last = texts.findLastIndex(isMessage)
  // An earlier error may have been handled, so trust a program's own last words.
  if (last < 0 || last === lines.length - 1) return lines.length - 1
  const start = texts.findLastIndex(
    (text, at) => at <= last && at > last - MESSAGE_LINES && isMessage(text) && ERROR.test(text),
  )
  return start < 0 ? last : start
}

/** Returns the line that best explains the failure, or an empty string if there are no lines. */
export function errorLine(lines: readonly string[]): string {
  return lines[errorIndex(lines)]?.trim() ?? ''
}

/** Returns the last `count` lines or, if the error is not among them, the lines from the error on. */
export function errorExcerpt(lines: readonly string[], count: number): readonly string[] {
  const start = Math.max(0, Math.min(errorIndex(lines), lines.length - count))
  return lines.slice(start, start + count)
}

/** Returns the last `count` lines, with the error in place of the first if it came before them. */
export function lastLinesWithError(lines: readonly string[], count: number): readonly string[] {
  const at = errorIndex(lines)
  if (at >= lines.length - count) return lines.slice(-count)
  return [lines[at] ?? '', ...lines.slice(1 - count)]
}

// Selects log lines. There are no regular expressions, because a search runs on the same thread as
// a manager's Raft node.

export interface LineSearch {
  /** The text to find, in lower case. */
  readonly needle: string
  /** Decodes bytes to lower-case text in which to look for the needle. Keeps every newline. */
  readonly fold: (data: Uint8Array) => string
  matches(data: Uint8Array): boolean
}

/** Returns a case-insensitive search for a substring. An empty string matches every line. */
export function lineSearch(text: string): LineSearch {
  const needle = text.toLowerCase()
  // Latin-1 is much faster to decode, and no byte of a multi-byte character folds to ASCII.
  const encoding = Buffer.byteLength(needle) === needle.length ? 'latin1' : 'utf8'
  const fold = ({ buffer, byteOffset, length }: Uint8Array): string =>
    Buffer.from(buffer, byteOffset, length).toString(encoding).toLowerCase()
  return { needle, fold, matches: data => needle === '' || fold(data).includes(needle) }
}

/** Yields the last `tail` lines that contain `text`, or all of them if `tail` is negative. */
export async function* lastMatches<T extends { readonly data: Uint8Array }>(
  lines: AsyncIterable<T>,
  text: string,
  tail: number,
): AsyncGenerator<T, void, undefined> {
  if (tail === 0) return
  const search = lineSearch(text)
  const ring: T[] = []
  let count = 0
  for await (const line of lines) {
    if (!search.matches(line.data)) continue
    if (tail < 0) yield line
    else ring[count++ % tail] = line
  }
  yield* ring.slice(count % tail)
  yield* ring.slice(0, count % tail)
}

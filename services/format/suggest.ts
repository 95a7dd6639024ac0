/** Returns the candidate closest to a mistyped word, if it is close enough to be a likely match. */
export function nearest(word: string, candidates: readonly string[]): string | undefined {
  let best: string | undefined
  let least = Math.max(1, Math.floor(word.length / 3)) + 1
  for (const candidate of candidates) {
    const away = distance(normal(word), normal(candidate))
    if (away < least) [best, least] = [candidate, away]
  }
  return best
}

/**
 * Normalizes a word so that comparisons ignore case, dashes and underscores, which are the most
 * common typing mistakes.
 */
function normal(word: string): string {
  return word.slice(0, 64).toLowerCase().replaceAll(/[-_]/g, '')
}

/** Levenshtein distance, in which swapping two adjacent characters counts as one edit. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  let earlier = row
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const isSwap = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      next.push(
        Math.min(
          (row[j] ?? 0) + 1,
          (next[j - 1] ?? 0) + 1,
          (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1),
          isSwap ? (earlier[j - 2] ?? 0) + 1 : Infinity,
        ),
      )
    }
    earlier = row
    row = next
  }
  return row[b.length] ?? 0
}

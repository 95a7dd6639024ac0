// Merges logs in time order. Agents merge their tasks' logs, and the leader merges the nodes'.
import type { LogEntry } from '../../proto/index.ts'

export type Timed = Pick<LogEntry, 'timeMs' | 'timeSubNs'>

export interface MergeInput<T> {
  /** A time that no line precedes. The input is not opened until the merge has reached it. */
  readonly firstMs?: number
  readonly lines: AsyncIterable<T>
}

interface Head<T> {
  readonly line: T
  readonly rest: AsyncIterator<T>
}

/**
 * Yields the lines of all inputs, oldest first, and holds one line per open input. The lines of one
 * input keep their order. An error in any input ends the merge.
 */
export async function* mergeByTime<T extends Timed>(
  inputs: readonly MergeInput<T>[],
): AsyncGenerator<T, void, undefined> {
  const startMs = (input: MergeInput<T> | undefined): number => input?.firstMs ?? 0
  // Both lists are sorted newest first, so that the next item is removed from the end.
  const waiting = inputs.toSorted((a, b) => startMs(a) - startMs(b)).reverse()
  const heads: Head<T>[] = []
  const open = new Set<AsyncIterator<T>>()
  const advance = async (rest: AsyncIterator<T>): Promise<void> => {
    open.add(rest)
    const next = await rest.next()
    if (next.done) open.delete(rest)
    else heads.splice(positionOf(heads, next.value), 0, { line: next.value, rest })
  }
  try {
    while (heads.length > 0 || waiting.length > 0) {
      const dueMs = startMs(waiting.at(-1))
      if (waiting.length > 0 && dueMs <= (heads.at(-1)?.line.timeMs ?? Infinity)) {
        const due = waiting.splice(waiting.findLastIndex(each => startMs(each) > dueMs) + 1)
        await Promise.all(due.reverse().map(({ lines }) => advance(lines[Symbol.asyncIterator]())))
        continue
      }
      const { line, rest } = heads.pop() as Head<T>
      yield line
      await advance(rest)
    }
  } finally {
    // Do not wait, because an input that is waiting for data only returns once that has arrived.
    for (const rest of open) rest.return?.().catch(() => undefined)
  }
}

function positionOf<T extends Timed>(heads: readonly Head<T>[], line: T): number {
  let [low, high] = [0, heads.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    const other = (heads[middle] as Head<T>).line
    if ((other.timeMs - line.timeMs || other.timeSubNs - line.timeSubNs) > 0) low = middle + 1
    else high = middle
  }
  return low
}

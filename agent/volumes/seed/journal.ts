// The file format of the seed record and the undo log: JSON lines of the form [path key, value].
import type { PinnedFile } from '../../../runtime/pinned-file.ts'
import { isSeedPath } from '../../../services/project/seed.ts'

/** Fits a 4 KiB path with every byte escaped as six characters, plus several file versions. */
const LINE_MAX = 32 * 1024

type JournalLine<T> = readonly [key: string, value: T]

/** A leading newline terminates any earlier line that was truncated by a crash. */
export function journalLines<T>(lines: readonly JournalLine<T>[]): Buffer {
  return Buffer.from(`\n${lines.map(line => JSON.stringify(line)).join('\n')}\n`, 'latin1')
}

/**
 * Yields the valid lines. A journal that was restored from a backup may contain anything.
 * @param parse throws or returns undefined if the value is invalid
 */
export async function* readJournal<T>(
  file: PinnedFile,
  parse: (stored: T) => T | undefined,
): AsyncGenerator<JournalLine<T>> {
  if (file.facts.kind !== 'file') return
  let rest = ''
  for await (const chunk of file.read()) {
    const lines = (rest + chunk.toString('latin1')).split('\n')
    rest = (lines.pop() ?? '').slice(0, LINE_MAX)
    for (const line of lines) {
      const parsed = line === '' ? undefined : parseLine(line, parse)
      if (parsed) yield parsed
    }
  }
}

function parseLine<T>(
  line: string,
  parse: (stored: T) => T | undefined,
): JournalLine<T> | undefined {
  try {
    const [key, stored] = JSON.parse(line) as JournalLine<T>
    const value = isSeedPath(key) && !/[\u0100-\uffff]/.test(key) ? parse(stored) : undefined
    return value === undefined ? undefined : [key, value]
  } catch {
    return undefined
  }
}

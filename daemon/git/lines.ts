// Splits a program's output into lines.
import { createInterface } from 'node:readline'
import { PassThrough, type Readable } from 'node:stream'
import type { Clock } from '../../runtime/clock.ts'

const SILENCE_MS = 2_000
/** Any other unfinished line may stop inside a secret, whose halves would not be masked. */
const PROMPT_END = /(?: |\.\.\.)$/

/** A prompt such as `Continue? [y/N] ` counts as a line once the program has fallen silent. */
export function onOutputLines(
  clock: Clock,
  stream: Readable,
  onLine: (line: string) => void,
): void {
  const input = new PassThrough()
  createInterface({ input, crlfDelay: Infinity }).on('line', onLine)
  let cancel: (() => void) | undefined
  stream.on('data', (chunk: Buffer) => {
    cancel?.()
    input.write(chunk)
    if (PROMPT_END.test(chunk.subarray(-3).toString()))
      cancel = clock.after(SILENCE_MS, () => input.write('\n'))
  })
  stream.once('end', () => {
    cancel?.()
    input.end()
  })
}

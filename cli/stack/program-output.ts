// Runs a build or a push. A brief command shows the program's output only if the program fails.
import type { CommandContext, ShowOptions } from '../context.ts'
import { withDisplay } from '../output/progress.ts'

/** The end of the output explains a failure. */
const KEPT_CHARACTERS = 1_000_000
const TICK_MS = 1_000
/** BuildKit's heading of a step, such as `#8 [4/5] RUN npm ci` or `#9 exporting to image`. */
const STEP = /^#\d+ (\[.*|exporting to .*)$/gm

/**
 * Runs `docker`, and reports its progress under `name`.
 * @throws StatusError if the program fails
 */
export async function runDocker(
  context: CommandContext,
  name: string,
  words: readonly string[],
  options: ShowOptions,
): Promise<void> {
  if (!context.isBrief) return context.showProgram('docker', words, options)
  const env = { ...options.env, BUILDKIT_PROGRESS: 'plain' }
  let [output, note] = ['', '']
  const onOutput = (text: string): void => {
    const lineStart = output.lastIndexOf('\n') + 1
    output += text
    note = [...output.slice(lineStart).matchAll(STEP)].at(-1)?.[1] ?? note
    if (output.length > 2 * KEPT_CHARACTERS) output = output.slice(-KEPT_CHARACTERS)
  }
  try {
    await withDisplay(context, {}, display => {
      const progress = { name, running: 0, wanted: 1, lines: [], isNotePassing: true }
      let cancel: () => void
      const tick = (): void => {
        display.show(name, { ...progress, note })
        cancel = context.clock.after(TICK_MS, tick)
      }
      tick()
      return context
        .showProgram('docker', words, { ...options, env, onOutput })
        .finally(() => cancel())
        .then(() => display.show(name, { ...progress, running: 1, note: '' }))
    })
  } catch (error) {
    if (!context.interrupt.aborted) context.stderr.copy(output)
    throw error
  }
}

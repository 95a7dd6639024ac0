import { StatusError } from '../../runtime/errors.ts'
import type { Commands } from './commands.ts'

export const QUICK_MS = 30_000
/** Timeout for counting or removing millions of files, or for flushing a cache. */
export const LONG_MS = 3_600_000

/**
 * Runs a tool on the host and returns its output.
 * @throws StatusError Internal with the tool's error output if the tool fails
 */
export async function runTool(
  commands: Commands,
  limitMs: number,
  argv: readonly string[],
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await commands.run(argv, input, limitMs)
  if (code === 0) return stdout
  throw new StatusError(
    'Internal',
    stderr.trim().split('\n')[0] || `${argv[0]} exited with code ${code}`,
  )
}

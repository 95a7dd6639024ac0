// Runs the host tools that list and copy files for a local copy.
import type { Readable } from 'node:stream'
import { StatusError } from '../../../runtime/errors.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import type { Commands } from '../../tools/commands.ts'

/** Timeout for one tool, which may have to copy a file of several terabytes. */
export const TOOL_MS: number = 24 * 3_600_000

/**
 * Defines `copy`, and `clone`, which makes reflinks in the current directory. Btrfs requires both
 * files to have the same nodatacow flag, which a new file inherits from its directory.
 */
export const COPY_FUNCTIONS = `copy() {
  cp -L --remove-destination --preserve=mode,ownership,timestamps,xattr -t . "$@"
}
clone() {
  copy --reflink=always "$@" || { chattr +C . && copy --reflink=always "$@"; } ||
    { chattr -C . && copy --reflink=always "$@"; }
} 2>/dev/null`

export interface LocalCopyDeps {
  readonly commands: Commands
}

export interface CopyPass {
  /** Whether files may change or vanish. If so, the tools run at a low priority. */
  readonly isInUse: boolean
  readonly signal: AbortSignal
}

/**
 * Runs a shell script and returns its output.
 * @throws StatusError ResourceExhausted if the disk is full, or Internal with the script's error
 */
export async function runScript(
  { commands }: LocalCopyDeps,
  { isInUse, signal }: CopyPass,
  [script, ...args]: readonly [string, ...string[]],
  onOutput?: (chunk: Buffer) => void,
  input?: string | Readable,
): Promise<string> {
  // A cancellation reaches the script's children only if they are in their own process group.
  const argv = [...(isInUse ? [] : ['setsid', '--wait']), ...shellCommand(script, ...args)]
  const job = { signal, isUrgent: !isInUse, name: 'copying files', onOutput, staysAwake: true }
  const [text, feed] = typeof input === 'string' ? [input] : [undefined, input]
  const { code, stdout, stderr } = await commands.run(argv, text, TOOL_MS, { ...job, feed })
  if (code === 0) return stdout
  throw copyError(stderr.trim() || `copying files failed with exit code ${code}`)
}

/** Converts the error output of a tool, or the message of a system error. */
export function copyError(text: string): StatusError {
  return diskFullError(text) ?? new StatusError('Internal', text.split('\n')[0] ?? '')
}

export function diskFullError(text: string): StatusError | undefined {
  const cause = /no space left on device|disk quota exceeded/i.exec(text)?.[0]
  return cause ? new StatusError('ResourceExhausted', `the disk is full: ${cause}`) : undefined
}

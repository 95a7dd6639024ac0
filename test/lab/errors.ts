/** Error of the lab. Its message names the host or file, and the remedy. */
export class LabError extends Error {
  override readonly name = 'LabError'
}

/** Reports a failure that the lab works around. Unlike progress messages, it is never discarded. */
export function warn(message: string): void {
  process.stderr.write(`lab: warning: ${message}\n`)
}

/** The message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

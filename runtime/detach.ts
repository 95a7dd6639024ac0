import { messageOf } from './errors.ts'
import type { Log } from './log.ts'

/**
 * Lets work continue that no caller waits for, and logs its failure. Work that has someone to
 * notify, such as a stream or a socket, should pass its failure there with `catch` instead.
 *
 * @param operation constant text for the log, such as `post_start hooks`
 */
export function detach(log: Log, operation: string, work: Promise<unknown>): void {
  work.catch((error: unknown) => logBackgroundFailure(log, operation, error))
}

export function logBackgroundFailure(log: Log, operation: string, error: unknown): void {
  const stack = error instanceof Error ? error.stack : undefined
  log.error('background operation failed', { operation, error: messageOf(error), stack })
}

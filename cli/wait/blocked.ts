// A service that waits for a failed one is listed under that failure, without an error of its own.
import { Failure } from '../failure.ts'

/** The managers will still start or update the service once the others have recovered. */
export class BlockedFailure extends Failure {}

/** Merges the blocked services into the last other failure, and keeps the command's exit code. */
export function withBlockedMerged(failures: readonly Failure[]): readonly Failure[] {
  const blocked = failures.filter(each => each instanceof BlockedFailure)
  const causes = failures.filter(each => !blocked.includes(each))
  const [cause, last] = [causes.at(-1), failures.at(-1)]
  if (!cause || !last || blocked.length === 0) return failures
  const why = [...cause.why, ...blocked.map(({ message }) => message)]
  const details = { why, next: cause.next, exit: last.exit, cause: cause.cause }
  return causes.with(-1, new Failure(cause.message, details))
}

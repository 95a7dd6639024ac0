// A deploy also waits for the services that it did not change. If only those fail, the error must
// not suggest that the deploy did.
import { namesText } from '../../services/format/counted.ts'
import { Exit, Failure } from '../failure.ts'
import { RevisionWaitFailure } from '../wait/revision-failure.ts'

/** Whether the service is down, as opposed to having a failed update or an interrupted wait. */
export function isOutage(failure: Failure): boolean {
  return !(failure instanceof RevisionWaitFailure) && failure.exit !== Exit.INTERRUPTED
}

/**
 * Appends the summary, which keeps the exit code of the last failure.
 * @param failures of unchanged services, by name
 */
export function withChangesInEffect(
  stack: string,
  failures: ReadonlyMap<string, Failure>,
): readonly Failure[] {
  const [names, all] = [[...failures.keys()], [...failures.values()]]
  const last = all.at(-1)
  if (!last) return []
  const subject = names.length === 1 ? `service ${names[0]} is` : `services ${namesText(names)} are`
  const message = `the changes to ${stack} are in effect, but the unchanged ${subject} not up`
  const next = [`if the changes are the cause, roll them back with: skein stack rollback ${stack}`]
  return [...all, new Failure(message, { exit: last.exit, next })]
}

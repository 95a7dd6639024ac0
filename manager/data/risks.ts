// The changes that Skein rejects to protect data. The user may know better, so `--force` accepts
// each of them, and it is then reported instead.
// @see docs/workloads/rejected-changes.md
import { ErrorCollector } from '../../runtime/error-collector.ts'
import { objectError, StatusError } from '../../runtime/errors.ts'

export interface DataRisk {
  /** The name of the service that the change puts at risk. */
  readonly service: string
  readonly kind: 'second-writer' | 'empty-database'
  /** What would happen, and how to avoid it. */
  readonly text: string
}

/**
 * @param command a command line with `--force`, because Docker's clients have no such flag
 * @throws StatusError FailedPrecondition with one line for each risk
 */
export function rejectRisks(risks: readonly DataRisk[], command: string): void {
  const errors = new ErrorCollector()
  for (const { service, text } of risks)
    errors.run(() => {
      throw objectError('FailedPrecondition', `service ${service}`, withOverride(text, command))
    })
  errors.throwAny()
}

/**
 * @returns the risks as warnings
 * @throws StatusError FailedPrecondition unless the change is forced
 */
export function acceptRisks(
  risks: readonly DataRisk[],
  force: boolean | undefined,
  command: string,
): readonly string[] {
  if (!force) rejectRisks(risks, command)
  return risks.map(({ text }) => text)
}

/** Returns the error for an operation on a volume that `--force` would allow. */
export function needsForce(problem: string, command: string): StatusError {
  return new StatusError('FailedPrecondition', withOverride(problem, command), {
    reason: 'needs-force',
  })
}

function withOverride(problem: string, command: string): string {
  return `${problem}; to do it anyway, add --force, as in: ${command}`
}

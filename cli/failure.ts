import { type Code, hasCode, ignoreCodes, messageOf, StatusError } from '../runtime/errors.ts'

/** Exit codes for scripts. FAILED is the default for failures that have no specific code. */
export const Exit = {
  DONE: 0,
  /** The cluster rejected the request, or the operation failed permanently. */
  FAILED: 1,
  /** The deployment plan contains changes (--exit-code). */
  CHANGES: 2,
  /** The operation did not converge within --timeout. */
  TIMEOUT: 3,
  /** The update failed and was rolled back. */
  ROLLED_BACK: 4,
  /** The update was paused, either after task failures or by a user. */
  PAUSED: 5,
  /** No node is suitable for the remaining tasks. */
  UNPLACEABLE: 6,
  /** The update failed, and so did its rollback. */
  ROLLBACK_FAILED: 7,
  /** The output is incomplete because some nodes did not respond (--strict). */
  PARTIAL: 8,
  /** The cluster has problems (status). */
  PROBLEMS: 9,
  /** The plan has a marked step, so nothing was deployed (--fail-on). */
  MARKED: 10,
  /** Invalid flags or arguments. */
  USAGE: 125,
  /** The command was interrupted with Ctrl-C. */
  INTERRUPTED: 130,
} as const
export type Exit = (typeof Exit)[keyof typeof Exit]

/** The list of exit codes that `skein --help` prints. */
export const EXIT_HELP = `
Exit codes:
  0    success
  1    the request was rejected, or the operation failed
  2    the plan has changes (deploy --dry-run --exit-code)
  3    the operation did not finish within --timeout
  4    the update failed and was rolled back
  5    the update was paused after task failures or by a user
  6    no node is suitable for the tasks
  7    the update and its rollback both failed
  8    some nodes did not respond (--strict)
  9    the cluster has problems (status)
  10   the plan has a marked step, so nothing was deployed (--fail-on)
  125  invalid flags or arguments
  130  interrupted with Ctrl-C`

export interface FailureDetails {
  /** The causes of the failure, one per line. */
  readonly why?: readonly string[]
  /** Suggested next steps. Each is a command or a sentence. */
  readonly next?: readonly string[]
  readonly exit?: Exit
  readonly cause?: unknown
}

/** The error thrown by a failed command, with its causes, suggested next steps and exit code. */
export class Failure extends Error {
  override readonly name = 'Failure'
  readonly why: readonly string[]
  readonly next: readonly string[]
  readonly exit: Exit

  constructor(message: string, details: FailureDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.why = details.why ?? []
    this.next = details.next ?? []
    this.exit = details.exit ?? Exit.FAILED
  }
}

/** Makes the CLI exit silently with the exit code of a command that ran in a container. */
export class RemoteExit extends Error {
  override readonly name = 'RemoteExit'
  readonly exitCode: number

  constructor(exitCode: number) {
    super(`the command exited with code ${exitCode}`)
    this.exitCode = exitCode
  }
}

/** Creates a usage error (exit code 125) for invalid flags or arguments. */
export function usage(message: string, ...next: readonly string[]): Failure {
  return new Failure(message, { exit: Exit.USAGE, next })
}

/** Creates the usage error for `skein GROUP update` without flags. */
export function noSettings(group: string): Failure {
  const next = `to list the available settings, run: skein ${group} update --help`
  return usage('no settings to update were specified', next)
}

/**
 * Fails a command that was run with `--strict` if its output is incomplete.
 * @throws Failure if there were warnings
 */
export function requireCompleteOutput(warnings: number): void {
  if (warnings > 0)
    throw new Failure('the output is incomplete because some nodes did not respond (--strict)', {
      exit: Exit.PARTIAL,
    })
}

/**
 * Whether a call failed only because the managers are temporarily unavailable, for example during
 * an election.
 */
export function isTransient(error: unknown): boolean {
  return hasCode(error, 'Unavailable', 'DeadlineExceeded')
}

/** Resolves with the response, or with undefined if the requested object does not exist. */
export function unlessMissing<T>(response: Promise<T>): Promise<T | undefined> {
  return response.catch(ignoreCodes('NotFound'))
}

/**
 * The default next step to suggest for each error code. Server messages omit these suggestions
 * because the suggestions refer to CLI commands.
 */
const REMEDY: Partial<Record<Code, string>> = {
  Unavailable: 'try again in a moment, or check the managers with: skein manager status',
  Aborted: 'another change or a leader election interfered; check the result, then try again',
  DeadlineExceeded: 'try again, or check the managers with: skein manager status',
  PermissionDenied: 'run the command on a manager, or as a user with the required permission',
}

/** Converts any thrown value to a Failure, and adds the default next step for its error code. */
export function toFailure(thrown: unknown): Failure {
  if (thrown instanceof Failure) return thrown
  if (!(thrown instanceof StatusError)) return new Failure(messageOf(thrown), { cause: thrown })
  if (thrown.code === 'Cancelled') {
    return new Failure('interrupted', { exit: Exit.INTERRUPTED, cause: thrown })
  }
  const remedy =
    thrown.reason === 'stale-plan'
      ? 'run the command again to see the new plan'
      : REMEDY[thrown.code]
  const reasons = thrown.message.split('\n')
  const isList = reasons.length > 1
  return new Failure(isList ? `found ${reasons.length} errors` : thrown.message, {
    ...(isList && { why: reasons }),
    next: remedy === undefined ? [] : [remedy],
    cause: thrown,
  })
}

/**
 * Formats a failure as `Error: <message>`, followed by `why` and `next` sections. Continuation
 * lines are aligned with the first line of their section.
 */
export function failureText(failure: Failure): string {
  const lines = [`Error: ${failure.message}`]
  for (const [label, texts] of [
    ['why', failure.why],
    ['next', failure.next],
  ] as const) {
    const all = texts.flatMap(text => text.split('\n'))
    for (const [index, text] of all.entries()) {
      lines.push(`  ${(index === 0 ? label : '').padEnd(6)} ${text}`)
    }
  }
  return `${lines.join('\n')}\n`
}

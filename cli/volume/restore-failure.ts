import { hasCode } from '../../runtime/errors.ts'
import { Failure, toFailure } from '../failure.ts'
import { copyAdvice } from './copy-advice.ts'

type Flags = Readonly<Partial<Record<'into' | 'as' | 'from' | 'to' | 'stack' | 'snapshot', string>>>

/** Explains a restore that changed nothing, and that may have been meant as a copy. */
export function restoreFailure(error: unknown, volume: string, flags: Flags): Failure {
  const failure = toFailure(error)
  const exists = hasCode(error, 'AlreadyExists')
  // The message of release 0.4 would advise the user to restore the source.
  if (flags.into !== undefined)
    return exists
      ? new Failure('--into requires Skein 0.5 on the managers', { next: ['skein upgrade'] })
      : failure
  const isAmbiguous =
    flags.as === undefined
      ? [flags.from, flags.to, flags.stack, flags.snapshot].some(Boolean)
      : exists
  if (!isAmbiguous || failure.next.length > 0 || hasCode(error, 'FailedPrecondition', 'Cancelled'))
    return failure
  const { message, why, exit } = failure
  const next = exists && flags.as !== volume ? copyAdvice(volume, flags.as) : copyAdvice()
  return new Failure(message, { why, exit, next: [next], cause: error })
}

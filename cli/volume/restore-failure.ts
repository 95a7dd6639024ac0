import { hasCode } from '../../runtime/errors.ts'
import { Failure, toFailure } from '../failure.ts'
import { copyAdvice } from './copy-advice.ts'

type Flags = Readonly<Partial<Record<'into' | 'as' | 'from' | 'to' | 'stack' | 'snapshot', string>>>

/** Explains a restore that changed nothing, and that may have been meant as a copy. */
export function restoreFailure(error: unknown, volume: string, flags: Flags): Failure {
  const failure = toFailure(error)
  if (flags.into !== undefined) return failure
  const exists = hasCode(error, 'AlreadyExists')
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

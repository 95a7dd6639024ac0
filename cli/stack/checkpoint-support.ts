import { hasCode } from '../../runtime/errors.ts'
import { Failure } from '../failure.ts'

/** A 0.5 leader does not know the calls. */
export function explainUnsupported(error: unknown): never {
  throw hasCode(error, 'Unimplemented') ? unsupported() : error
}

export function unsupported(): Failure {
  return new Failure('checkpoints require Skein 0.6 or later on every manager', {
    next: ['skein upgrade'],
  })
}

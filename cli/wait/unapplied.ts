import { Failure } from '../failure.ts'

/** The services run as specified, but a part of the change is not in effect. No rollback helps. */
export class UnappliedFailure extends Failure {}

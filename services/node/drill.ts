// A drill is a restored cluster that must not affect anything outside itself.
// @see docs/operations/backup-and-restore.md#run-a-drill
import type { Cluster } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

export function isDrill(state: { list(kind: 'cluster'): readonly Cluster[] }): boolean {
  return state.list('cluster')[0]?.drill === true
}

/** @param what a plural noun */
export function disabledInDrill(what: string): StatusError {
  return new StatusError(
    'FailedPrecondition',
    `${what} are disabled because this cluster was restored with --drill`,
  )
}

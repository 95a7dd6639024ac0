import type { Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { equal } from '../../../runtime/equal.ts'
import { displayName } from '../../../services/model/object-names.ts'
import { resolveReferences } from './references.ts'
import { keepCredentials } from './service.ts'
import { restored } from '../rollout/restore.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { isPaused, isUpdating } from '../../../services/model/update.ts'
import { historyOf } from '../revisions/history.ts'
import { requireCurrentMounts } from '../../data/volumes/directories/release.ts'

const MESSAGE_BYTES = 1_024

/**
 * Validates and trims the message that a user attached to a change.
 * @throws StatusError InvalidArgument if the message is too long
 */
export function requireValidMessage(message = ''): string {
  const bytes = Buffer.byteLength(message)
  if (bytes <= MESSAGE_BYTES) return message.trim()
  throw new StatusError(
    'InvalidArgument',
    `the message is too long (${bytes} bytes; the limit is ${MESSAGE_BYTES})`,
  )
}

/**
 * Returns the service with the spec of the given revision, or undefined if it already has that
 * spec. The service's current credentials for the revision's registry are preserved.
 * @throws StatusError NotFound if the revision is not in the history, or refers to a secret, config
 * or network that has been removed
 */
export function atRevision(
  tx: ReadTx,
  service: Service,
  number: number,
  { nowMs, message }: { readonly nowMs: number; readonly message: string },
): Service | undefined {
  const name = displayName(service)
  const spec = historyOf(tx, service).find(revision => revision.number === number)?.spec
  if (!spec) {
    throw new StatusError(
      'NotFound',
      `service ${name} has no revision ${number}; to list its revisions, run: skein service history ${name}`,
    )
  }
  const requested = keepCredentials(resolveReferences(tx, spec), service)
  if (equal(requested, service.spec)) return undefined
  requireCurrentMounts(tx, requested)
  return restored(tx, service, requested, {
    nowMs,
    message: message || `rollback to revision ${number}`,
  })
}

/** Returns the revision that a rollback restores after a finished restart, or else 0. */
export function revisionBeforeRestart(tx: ReadTx, service: Service): number {
  if (!rolloutOf(service).restart || isUpdating(service) || isPaused(service)) return 0
  const newestFirst = historyOf(tx, service).toSorted((a, b) => b.number - a.number)
  const [current, ...earlier] = newestFirst.map(({ number, spec }) => ({
    number,
    spec: spec?.task && { ...spec, task: { ...spec.task, forceUpdate: 0 } },
  }))
  return earlier.find(({ spec }) => !equal(spec, current?.spec))?.number ?? 0
}

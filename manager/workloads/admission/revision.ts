import type { Revision, Service, ServiceSpec, UpdateServiceRequest } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { equal } from '../../../runtime/equal.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { resolveReferences } from './references.ts'
import { keepCredentials, requireChangeable } from './service.ts'
import { rolledBackService } from '../rollout/restore.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isPaused, isUpdating } from '../../../services/release/update.ts'
import { historyOf } from '../../revisions/history.ts'
import { requireCurrentMounts } from '../../data/volumes/directories/release.ts'
import { behavesAlike } from '../../../services/release/same-tasks.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import { withRestoredLogin } from './logins.ts'
import { stackOf } from '../../revisions/stacks.ts'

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

type RollbackRequest = Pick<UpdateServiceRequest, 'revision' | 'toPrevious'>

/** A revision in the history, or a spec that the service itself holds. */
type RollbackTarget =
  number | { readonly spec: ServiceSpec; readonly version: number; readonly name: string }

/** Returns the spec that a rollback would restore, if it exists. */
export function rollbackSpec(
  tx: ReadTx,
  service: Service,
  request: RollbackRequest,
): ServiceSpec | null | undefined {
  const target = targetOf(tx, service, request)
  if (typeof target !== 'number') return target.spec
  return historyOf(tx, service).find(({ number }) => number === target)?.spec
}

/** Returns the revision that a rollback restores by default, unless it would be rejected. */
export function defaultRollbackTarget(tx: ReadTx, service: Service): Revision | undefined {
  const history = historyOf(tx, service)
  try {
    const target = targetOf(tx, service, {})
    if (typeof target === 'number') return history.find(({ number }) => number === target)
    const revision = history.find(({ specVersion }) => specVersion === target.version)
    return revision && redact('revision', { ...revision, spec: target.spec })
  } catch (error) {
    if (error instanceof StatusError) return undefined
    throw error
  }
}

/** Returns the service after a rollback, or undefined if it already has that revision's spec. */
export function rolledBack(
  tx: ReadTx,
  service: Service,
  request: RollbackRequest,
  { nowMs, message }: { readonly nowMs: number; readonly message: string },
): Service | undefined {
  const target = targetOf(tx, service, request)
  if (typeof target === 'number') return atRevision(tx, service, target, { nowMs, message })
  requireCurrentMounts(tx, target.spec)
  return rolledBackService(tx, service, target.spec, {
    nowMs,
    message: message || `rollback to ${target.name}`,
  })
}

/** @throws StatusError FailedPrecondition if there is nothing to roll back to */
function targetOf(tx: ReadTx, service: Service, request: RollbackRequest): RollbackTarget {
  if (request.revision) return request.revision
  requireChangeable(service)
  const target =
    revisionBeforeRestart(tx, service) || (!request.toPrevious && workingTarget(tx, service))
  if (target) return target
  if (service.previousSpec)
    return {
      spec: service.previousSpec,
      version: service.previousSpecVersion,
      name: 'the previous spec',
    }
  throw new StatusError(
    'FailedPrecondition',
    `service ${displayName(service)} does not have a previous spec to roll back to`,
  )
}

/** Returns the last revision that worked, unless that is the previous spec. */
function workingTarget(tx: ReadTx, service: Service): RollbackTarget | undefined {
  const { spec, workingSpec, rollbackVersion, previousSpecVersion, watch } = service
  if (watch?.workingVersion === previousSpecVersion) return undefined
  if (workingSpec && (rollbackVersion || hasFailedRevision(service)))
    return {
      spec: workingSpec,
      version: watch?.workingVersion ?? 0,
      name: 'the last revision that worked',
    }
  if (!rollbackVersion) return undefined
  const revision = historyOf(tx, service).find(each => each.specVersion === rollbackVersion)
  if (revision && !behavesAlike(revision.spec, spec)) return revision.number
  const name = displayName(service)
  throw new StatusError(
    'FailedPrecondition',
    `the previous spec of service ${name} never worked; choose a revision from "skein service history ${name}", and run: skein service rollback --to REVISION ${name}`,
  )
}

/**
 * The service's current credentials for the revision's registry are preserved.
 * @throws StatusError NotFound if the revision is not in the history, or refers to a secret, config
 * or network that has been removed
 */
function atRevision(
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
  const own = keepCredentials(resolveReferences(tx, spec), service)
  const stack = stackOf(service)
  const requested = stack ? withRestoredLogin(tx, stack, own) : own
  if (equal(requested, service.spec)) return undefined
  requireCurrentMounts(tx, requested)
  return rolledBackService(tx, service, requested, {
    nowMs,
    message: message || `rollback to revision ${number}`,
  })
}

/** Returns the revision that a rollback restores after a finished restart, or else 0. */
function revisionBeforeRestart(tx: ReadTx, service: Service): number {
  if (!rolloutOf(service).restart || isUpdating(service) || isPaused(service)) return 0
  const newestFirst = historyOf(tx, service).toSorted((a, b) => b.number - a.number)
  const [current, ...earlier] = newestFirst.map(({ number, spec }) => ({
    number,
    spec: spec?.task && { ...spec, task: { ...spec.task, forceUpdate: 0 } },
  }))
  return earlier.find(({ spec }) => !equal(spec, current?.spec))?.number ?? 0
}

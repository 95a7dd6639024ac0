// Stores the steps of a console edit on the container that it replaces.
import type {
  ContainerEditStep,
  StandaloneContainer,
  StandaloneContainerSpec,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { editAfter } from '../../../services/task/container-edit.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { portsAtStart } from '../../allocator/container-ports.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { equal } from '../../../runtime/equal.ts'
import { isObject } from '../../../runtime/json.ts'
import { clientBody, engineBody } from '../../../services/docker/containers/client-body.ts'
import { bodyOf } from '../../../services/permissions/docker-create.ts'
import { hidden } from '../../../services/permissions/field.ts'
import { STANDALONE_CONTAINER_SPEC } from '../../../services/permissions/specs.ts'

const HOLDER_MAX = 64

export function storeEditStep(
  tx: Tx,
  container: StandaloneContainer,
  step: ContainerEditStep,
  caller: Caller,
): void {
  const task = tx.get('task', container.taskId)
  if (!task) throw new StatusError('NotFound', `No such container: ${container.id}`)
  const edit = editAfter(
    container,
    task,
    { ...step, holder: step.holder.slice(0, HOLDER_MAX) },
    caller.person?.credentialId,
  )
  const { edit: _, ...rest } = container
  tx.update('container', edit ? { ...rest, edit } : rest)
}

/**
 * Records a new container in the edit that reserves its name. Undoing the edit removes that
 * container, so only the user who is editing can take the name.
 */
export function recordReplacement(tx: Tx, name: string, newId: string, caller?: Caller): void {
  const old = editedAs(tx, name)
  if (!old?.edit) return
  if (old.edit.outcome || old.edit.credentialId !== (caller?.person?.credentialId ?? ''))
    throw reserved(name)
  tx.update('container', { ...old, edit: { ...old.edit, newId } })
}

/**
 * Gives a replacement the hidden values of the container that the caller is editing. The console's
 * form has no field for most of them, so the user could not enter them again.
 */
export function withEditedValues(
  tx: ReadTx,
  given: StandaloneContainerSpec,
  caller?: Caller,
): StandaloneContainerSpec {
  const { edit, spec: old } = editedAs(tx, specName(given)) ?? {}
  if (!old || edit?.credentialId !== (caller?.person?.credentialId ?? '')) return given
  const shown = hidden(STANDALONE_CONTAINER_SPEC, old)
  const body = (json: Uint8Array, of: typeof clientBody): Uint8Array =>
    json.length === 0
      ? json
      : Buffer.from(JSON.stringify(restored(bodyOf(json), of(shown), of(old))))
  return {
    ...given,
    annotations: restored(given.annotations, shown.annotations, old.annotations),
    task: given.task && {
      ...given.task,
      container: restored(given.task.container, shown.task?.container, old.task?.container),
    },
    engineConfig: body(given.engineConfig, engineBody),
    asked: body(given.asked, clientBody),
  }
}

/** Replaces each part of `given` that is still as it was shown with the stored part. */
function restored<T>(given: T, shown: unknown, stored: unknown): T {
  if (equal(shown, stored)) return given
  if (equal(given, shown)) return stored as T
  if (!isObject(given) || !isObject(shown) || !isObject(stored)) return given
  return Object.fromEntries(
    Object.entries(given).map(([key, part]) => [key, restored(part, shown[key], stored[key])]),
  ) as T
}

/** @throws StatusError AlreadyExists if a port stays in use after the old container stops */
export function checkTrialPorts(tx: ReadTx, created: StandaloneContainer, nowMs: number): void {
  const old = editedAs(tx, nameOf(created))
  if (old) portsAtStart(tx, { ...created, id: old.id }, nowMs)
}

/** @throws StatusError FailedPrecondition if another container may need its name back */
export function requireUnreservedName(tx: ReadTx, name: string, ownId: string): void {
  if ((editedAs(tx, name)?.id ?? ownId) !== ownId) throw reserved(name)
}

function editedAs(tx: ReadTx, name: string): StandaloneContainer | undefined {
  const isSame = (other: string): boolean => other.toLowerCase() === name.toLowerCase()
  return tx.list('container').find(({ edit }) => edit && [edit.name, edit.trialName].some(isSame))
}

const reserved = (name: string): StatusError =>
  new StatusError('FailedPrecondition', `container ${name} is being edited; try again later`)

// The record of a console edit, from which any manager can finish or undo it. The leader acts on it
// with all permissions, so what it restores comes from the store, and never from the caller.
// @see docs/design/console.md#replacing-a-container
import {
  type ContainerEdit,
  type ContainerEditStep,
  EditAction,
  type StandaloneContainer,
  type Task,
} from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { nameOf } from '../kinds/object-names.ts'
import { hasProcess } from './task.ts'
import { routedPorts } from './listening.ts'

const ERROR_MAX = 500

/**
 * Returns the container's record after a step.
 * @throws StatusError FailedPrecondition if the step's holder does not hold the edit
 */
export function editAfter(
  container: StandaloneContainer,
  task: Task,
  { action, holder, error }: ContainerEditStep,
  credentialId = '',
): ContainerEdit | undefined {
  const { edit } = container
  if (!edit && action === EditAction.EDIT_BEGIN)
    return { ...newEdit(container, task), holder, credentialId }
  if (!edit || (edit.holder !== holder && action !== EditAction.EDIT_TAKE_OVER))
    throw new StatusError(
      'FailedPrecondition',
      `container ${edit?.name ?? nameOf(container)} is ${edit ? 'already' : 'no longer'} being edited; reload the page`,
    )
  const next = { ...edit, holder, steps: edit.steps + 1 }
  switch (action) {
    case EditAction.EDIT_STOP:
      return { ...next, needsStart: edit.needsStart || hasProcess(task) }
    case EditAction.EDIT_STARTED:
      return { ...next, needsStart: false }
    case EditAction.EDIT_KEEP:
    case EditAction.EDIT_UNDO:
      return { ...next, outcome: edit.outcome || action }
    case EditAction.EDIT_END:
      return undefined
    case EditAction.EDIT_BEGIN:
    case EditAction.EDIT_RENEW:
    case EditAction.EDIT_TAKE_OVER:
      return { ...next, error: error.slice(0, ERROR_MAX) || edit.error }
  }
}

/** The temporary name of the old container, or of the one that tests the new settings. */
export function spareName(name: string, role: 'old' | 'new', task: Task): string {
  return `${name.slice(0, 46)}-${role}-${task.status?.container?.containerId.slice(0, 12)}`
}

function newEdit(
  container: StandaloneContainer,
  task: Task,
): Omit<ContainerEdit, 'holder' | 'credentialId'> {
  const name = nameOf(container)
  const networks = (task.spec?.networks ?? []).filter(
    ({ target, addresses, ipv6Addresses }) =>
      addresses.length + ipv6Addresses.length > 0 &&
      task.networks.some(({ networkId, address }) => networkId === target && address !== ''),
  )
  const { exposedPorts = [], listeners } = task.status?.container ?? {}
  return {
    steps: 0,
    name,
    trialName: spareName(name, 'new', task),
    restartsAlways: container.spec?.restartPolicy === 'always',
    networks,
    servedPorts: routedPorts(task.routePorts, exposedPorts).filter(port =>
      listeners?.ports.includes(port),
    ),
    needsStart: false,
    newId: '',
    outcome: EditAction.EDIT_RENEW,
    error: '',
  }
}

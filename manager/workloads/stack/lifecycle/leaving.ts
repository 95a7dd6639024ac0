// Deletes resources that a stack no longer declares once they are unused, meaning that no service
// can be rolled back to them and no running task uses them. Secrets and configs also count as used
// while a service or stack revision refers to them. This does not apply to networks, because
// keeping them would tie up their subnets.
import type {
  ContainerSpec,
  Service,
  ServiceSpec,
  Stack,
  StackPart,
  Task,
  TaskSpec,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isTerminal, observedState } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { backupSecrets } from '../../../data/volumes/backup/secrets.ts'
import { PART_KINDS, isPartKind, partsOf } from '../model/labels.ts'
import { hasDataToDelete } from './clone-removal.ts'
import { certificateSecrets } from '../../../../services/routes/claims.ts'
import { retainedSpecs } from '../../../../services/release/working-revision.ts'

/** The IDs of the objects that a service refers to, or that an unfinished task uses. */
export interface InUse {
  has(id: string): boolean
}

export function inUse(tx: ReadTx): InUse {
  const ids = new Set<string>()
  for (const service of tx.list('service')) for (const id of referredBy(service)) ids.add(id)
  for (const { id, retiring, stopped } of tx.list('service')) if (retiring || stopped) ids.add(id)
  for (const { spec } of tx.list('container')) for (const id of certificatesOf(spec)) ids.add(id)
  for (const { spec, stack } of tx.list('revision')) {
    for (const each of [spec, ...(stack?.services ?? [])])
      for (const id of [...payloadsOf(each?.task?.container), ...certificatesOf(each)]) ids.add(id)
    for (const { id } of stack?.payloads ?? []) ids.add(id)
  }
  for (const task of tx.list('task')) {
    if (isTerminal(observedState(task))) continue
    for (const id of usedByTask(task)) ids.add(id)
  }
  return ids
}

/** Returns the IDs referenced by the specs that a service runs or may return to. */
export function referredBy(service: Service): readonly string[] {
  return retainedSpecs(service).flatMap(each => [
    ...(each.task ? referencesOf(each.task) : []),
    ...certificatesOf(each),
  ])
}

function certificatesOf(spec: Pick<ServiceSpec, 'routes'> | null): readonly string[] {
  return certificateSecrets(spec).map(({ secretId }) => secretId)
}

function usedByTask(task: Task): readonly string[] {
  const networks = task.networks.map(({ networkId }) => networkId)
  return task.spec ? [...networks, ...referencesOf(task.spec)] : networks
}

function referencesOf({ networks, container }: TaskSpec): readonly string[] {
  return [...networks.map(({ target }) => target), ...payloadsOf(container)]
}

function payloadsOf(container: ContainerSpec | null | undefined): readonly string[] {
  return [
    ...(container?.secrets ?? []).map(({ secretId }) => secretId),
    ...(container?.configs ?? []).map(({ configId }) => configId),
  ]
}

export function waitingStacks(tx: ReadTx): readonly Stack[] {
  return tx.list('stack').filter(stack => stack.leaving.length > 0 || stack.removing)
}

/**
 * Deletes resources that are no longer used, and deletes a stack that is being removed once it has
 * no resources left. A secret that backups need is retained, even after its stack is deleted.
 * Idempotent.
 */
export function removeUnused(
  tx: Tx,
  used: InUse = inUse(tx),
  ids: readonly string[] = waitingStacks(tx).map(({ id }) => id),
): void {
  const forBackups = backupSecrets(tx)
  const isNeeded = (id: string): boolean => used.has(id) || forBackups.has(id)
  for (const id of ids) {
    const stack = tx.get('stack', id)
    if (!stack) continue
    const left = stack.leaving.filter(part => exists(tx, part) && isNeeded(part.id))
    for (const part of stack.leaving)
      if (isPartKind(part.kind) && !isNeeded(part.id)) tx.delete(part.kind, part.id)
    const isEmpty = left.every(part => forBackups.has(part.id)) && !hasDataToDelete(tx, stack)
    if (stack.removing && isEmpty && !hasParts(tx, stack, forBackups)) tx.delete('stack', stack.id)
    else if (left.length < stack.leaving.length) tx.update('stack', { ...stack, leaving: left })
  }
}

function exists(tx: ReadTx, { kind, id }: StackPart): boolean {
  return isPartKind(kind) && tx.get(kind, id) !== undefined
}

function hasParts(tx: ReadTx, stack: Stack, except: InUse): boolean {
  return PART_KINDS.some(kind => partsOf(tx, kind, nameOf(stack)).some(({ id }) => !except.has(id)))
}

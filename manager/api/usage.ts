// Finds the services and tasks that use an object, so that it is not removed while in use.
import type { Service, ServiceSpec, Task, TaskSpec } from '../../proto/index.ts'
import { failedPrecondition } from '../../runtime/errors.ts'
import { namesText } from '../../services/format/counted.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { isTerminal, observedState, taskName } from '../../services/task/task.ts'
import { ownerOf } from '../state/owner.ts'
import type { ControlDeps } from './deps.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import { hasFallenBack, NO_WATCH } from '../../services/release/working-revision.ts'

export interface ObjectUsers {
  readonly services: readonly string[]
  readonly tasks: readonly string[]
}

/**
 * Returns the services whose spec uses an object, and any active tasks that use the object but
 * belong to other services.
 * @param ignored tasks to ignore
 */
export function usersOf(
  tx: ReadTx,
  uses: (spec: TaskSpec) => boolean,
  ignored: ReadonlySet<Task> = new Set(),
): ObjectUsers {
  const services = new Map<string, string>()
  for (const service of tx.list('service')) {
    const specs = [service.spec, hasFallenBack(service) ? service.workingSpec : null]
    if (specs.some(spec => spec?.task && uses(spec.task))) {
      services.set(service.id, displayName(service))
    }
  }
  const tasks = tx
    .list('task')
    .filter(
      task =>
        !services.has(task.serviceId) &&
        !ignored.has(task) &&
        !isTerminal(observedState(task)) &&
        task.spec !== null &&
        uses(task.spec),
    )
    .map(taskName)
  return { services: [...services.values()], tasks }
}

/**
 * Gives up the working revisions that used a removed object, because they could not start again.
 * Their services may belong to other stacks, so this is not written with the caller's permissions.
 */
export async function endWatchesUsing(
  store: Pick<Store, 'view' | 'update'>,
  uses: (spec: ServiceSpec) => boolean,
): Promise<void> {
  const affected = (tx: ReadTx): readonly Service[] =>
    tx.list('service').filter(({ workingSpec }) => workingSpec && uses(workingSpec))
  if (store.view(affected).length === 0) return
  await store.update(
    tx => {
      for (const service of affected(tx)) tx.update('service', { ...service, ...NO_WATCH })
    },
    { ownUse: true },
  )
}

/** @throws StatusError FailedPrecondition, for example "secret key is in use by service api" */
export function requireUnused(
  deps: Pick<ControlDeps, 'permits'>,
  tx: ReadTx,
  what: string,
  { services, tasks }: ObjectUsers,
): void {
  if (services.length + tasks.length === 0) return
  const hidden = hiddenNames(deps, tx)
  const isShown = (name: string): boolean => !hidden.has(name)
  const parts = [
    list('service', services.filter(isShown)),
    list('task', tasks.filter(isShown)),
    [...services, ...tasks].every(isShown) ? '' : 'another stack',
  ]
  throw failedPrecondition(`${what} is in use by ${parts.filter(Boolean).join(' and ')}`)
}

/** Returns the names of the services and tasks that the caller may not view. */
export function hiddenNames(
  { permits }: Pick<ControlDeps, 'permits'>,
  tx: ReadTx,
): ReadonlySet<string> {
  if (!permits) return new Set()
  const named = [
    ...tx.list('service').map(each => [ownerOf(tx, 'service', each), displayName(each)] as const),
    ...tx.list('task').map(each => [ownerOf(tx, 'task', each), taskName(each)] as const),
  ]
  return new Set(
    [...Map.groupBy(named, ([owner]) => owner)].flatMap(([owner, all]) =>
      permits('view', owner) ? [] : all.map(([, name]) => name),
    ),
  )
}

function list(kind: string, names: readonly string[]): string {
  if (names.length === 0) return ''
  return `${kind}${names.length > 1 ? 's' : ''} ${namesText(names)}`
}

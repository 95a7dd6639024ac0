// Removes a stack's services in dependency order. Those that `depends_on` connects are stopped
// first, so that each keeps its name and address while its dependents finish their work.
import type { Service, Stack, StackPart } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { holdsResources, isRunnable } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { deleteKeepingData } from '../../../state/delete-service.ts'
import { dependsOn } from '../../../gate/dependents.ts'
import { stackOf } from '../model/labels.ts'
import { reserveNames } from '../networks/reserved-names.ts'

/** Deletes or stops each service. Returns the stopped ones, for `Stack.leaving`. */
export function beginRemoval(
  tx: Tx,
  services: readonly Service[],
  nowMs: number,
): readonly StackPart[] {
  const declared = services.filter(each => !each.oneOff && !each.rollout?.hookOf && !each.retiring)
  const linked = declared.filter(a => declared.some(b => dependsOn(a, b) || dependsOn(b, a)))
  const kept = hasTasksToStop(tx, linked) ? linked : []
  deleteKeepingData(
    tx,
    services.filter(each => !kept.includes(each)),
    nowMs,
  )
  for (const service of kept)
    if (!service.stopped) tx.update('service', { ...service, stopped: true })
  if (kept[0]) reserveNames(tx, stackOf(kept[0]) ?? '', services)
  return kept.map(({ id }) => ({ kind: 'service', id }))
}

/** Deletes the stopped services once all of their tasks have been told to stop. */
export function advanceRemoval(tx: Tx, stack: Stack | undefined, nowMs: number): void {
  if (!hasTasksToStop(tx, servicesInRemoval(tx, stack))) finishRemoval(tx, stack, nowMs)
}

export function finishRemoval(tx: Tx, stack: Stack | undefined, nowMs: number): void {
  deleteKeepingData(tx, servicesInRemoval(tx, stack), nowMs)
}

/** @throws StatusError FailedPrecondition if the stack's services are about to be deleted */
export function requireNoRemoval(tx: ReadTx, name: string): void {
  if (servicesInRemoval(tx, tx.byName('stack', name)[0]).length > 0)
    throw new StatusError(
      'FailedPrecondition',
      `stack ${name} is being removed; wait for its tasks to stop, then deploy it again`,
    )
}

function servicesInRemoval(tx: ReadTx, stack: Stack | undefined): readonly Service[] {
  return stack?.removing ? stack.leaving.flatMap(({ id }) => tx.get('service', id) ?? []) : []
}

function hasTasksToStop(tx: ReadTx, services: readonly Service[]): boolean {
  return services.some(({ id }) =>
    tx.tasksOfService(id).some(task => isRunnable(task) && holdsResources(task)),
  )
}

// A stack records the anonymous volumes of its removed services, for a rollback to return them.
// @see docs/design/volumes.md#anonymous-volumes
import type { RemovedService, Service, Stack } from '../../proto/index.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import { labelledStack } from './owner.ts'
import type { ReadTx, Tx } from './store/types.ts'

/** Bounds the size of a stack. The volumes of the records that do not fit stay set aside. */
const RECORDS_CHARS_MAX = 400_000

/** Call this before deleting the service. */
export function recordRemovedService(tx: Tx, service: Service): void {
  const slots = service.keptVolumes?.slots ?? []
  const [stack] = tx.byName('stack', labelledStack(service.spec?.annotations) ?? '')
  if (!stack || slots.length === 0) return
  const name = nameOf(service)
  const retained = tx.list('revision').filter(({ stackId }) => stackId === stack.id)
  const others = (stack.removedServices?.services ?? []).filter(({ revisions }) =>
    retained.some(({ number }) => revisions.includes(number)),
  )
  // A deploy that adds the name again creates another service, with other volumes.
  const taken = new Set(others.flatMap(each => (each.name === name ? each.revisions : [])))
  const revisions = retained
    .filter(revision => revision.stack?.services.some(spec => specName(spec) === name))
    .flatMap(({ number }) => (taken.has(number) ? [] : number))
  if (revisions.length === 0) return
  const services = [...others, { name, revisions, slots }]
  while (services.length > 1 && JSON.stringify(services).length > RECORDS_CHARS_MAX)
    services.shift()
  tx.update('stack', withRemovedServices(stack, services))
}

/** Returns the records of the stack's removed services that had this name, oldest first. */
export function removedServices(
  tx: ReadTx,
  stack: string,
  name: string,
): readonly RemovedService[] {
  const all = tx.byName('stack', stack)[0]?.removedServices?.services ?? []
  return all.filter(each => each.name === name)
}

/** Deletes the record of a service that has returned. */
export function deleteRemovedService(tx: Tx, stackName: string, record: RemovedService): void {
  for (const stack of tx.byName('stack', stackName)) {
    const others = stack.removedServices?.services.filter(each => each !== record) ?? []
    tx.update('stack', withRemovedServices(stack, others))
  }
}

export function withRemovedServices(stack: Stack, services: readonly RemovedService[]): Stack {
  const { removedServices: _, ...rest } = stack
  return services.length > 0 ? { ...rest, removedServices: { services } } : rest
}

// Handlers that restart, stop and start workloads without changing what they run.
import { type LifecycleResponse, type Service } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { willBeReplaced } from '../../../services/task/restart.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { isJob } from '../../../services/service/service.ts'
import { hasCompleted, byAge, isRunnable } from '../../../services/task/task.ts'
import { isPaused, isUpdating } from '../../../services/release/update.ts'
import { hasFailedRevision, hasFallenBack } from '../../../services/release/working-revision.ts'
import { pauseLink } from '../../git/stack-changes.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { admitServiceUpdate } from '../../workloads/admission/service.ts'
import { saveService } from '../../revisions/history.ts'
import { transition } from '../../workloads/rollout/machine.ts'
import { partsOf, stackOf } from '../../workloads/stack/model/labels.ts'
import {
  startableServices,
  startServices,
  stopServices,
} from '../../workloads/stack/lifecycle/stop.ts'
import { authorOf } from '../author.ts'
import type { ControlDeps } from '../deps.ts'
import { storeLateRevisions } from '../service/revision.ts'
import { rollbackCommand } from '../../../services/release/rollback-command.ts'
import { serviceUndoCommand } from '../../data/checkpoints/advice.ts'
import { requireNoRollback } from '../../data/checkpoints/records.ts'

interface StackRequest {
  readonly name: string
}

/** Restarts a service, and the services of its stack whose `depends_on` sets `restart: true`. */
export function restartService(
  deps: ControlDeps,
  { id }: { readonly id: string },
  caller: Caller,
): Promise<LifecycleResponse> {
  return restart(deps, caller, tx => {
    const service = tx.resolve('service', id)
    const name = nameOf(service)
    if (service.spec && isJob(service.spec))
      throw failedPrecondition(`service ${name} is a job; to run it again: skein job run ${name}`)
    const stack = stackOf(service)
    const others = stack === undefined ? [] : restartable(tx, partsOf(tx, 'service', stack))
    const chosen = new Set([service])
    for (const cause of chosen)
      for (const other of others) {
        const { dependsOn = [] } = other.spec?.rollout ?? {}
        if (dependsOn.some(each => each.restart && each.service === nameOf(cause)))
          chosen.add(other)
      }
    return [...chosen]
  })
}

export function restartStack(
  deps: ControlDeps,
  { name }: StackRequest,
  caller: Caller,
): Promise<LifecycleResponse> {
  return restart(deps, caller, tx => restartable(tx, servicesOf(tx, name)))
}

export async function stopStack(
  deps: ControlDeps,
  { name }: StackRequest,
): Promise<LifecycleResponse> {
  const { services, updating, commands, notices } = await deps.store.update(tx => {
    const all = servicesOf(tx, name)
    const services = all.filter(({ oneOff }) => !oneOff)
    const commands = all.filter(({ oneOff, runs }) => oneOff && runs?.current).map(nameOf)
    stopServices(tx, name)
    const notices = pauseLink(tx, name, 'the stack was stopped', deps.clock.now())
    return {
      services,
      commands,
      notices,
      updating: services.filter(each => hasOutdatedTasks(tx, each)),
    }
  })
  const warnings = updating.map(
    each =>
      `service ${nameOf(each)} has an unfinished update, so all of its tasks will start with the new revision; to prevent that, run: ${rollbackCommand(each)}`,
  )
  for (const each of commands)
    warnings.push(`one-off command ${each} keeps running; to end it, run: skein service rm ${each}`)
  return { services: committed(deps, services), warnings: [...warnings, ...notices] }
}

export async function startStack(
  deps: ControlDeps,
  { name }: StackRequest,
): Promise<LifecycleResponse> {
  const services = await deps.store.update(tx => {
    const all = startableServices(tx, name)
    if (all.length === 0) throw new StatusError('NotFound', `stack ${name} not found`)
    startServices(tx, name, deps.clock.now())
    return all.filter(each => !each.rollout?.hookOf)
  })
  return { services: committed(deps, services), warnings: [] }
}

/** Replaces the tasks in a rolling update that keeps the image and skips hooks and the canary. */
async function restart(
  deps: ControlDeps,
  caller: Caller,
  choose: (tx: Tx) => readonly Service[],
): Promise<LifecycleResponse> {
  const origin = { nowMs: deps.clock.now(), images: new Map(), message: 'restart' }
  const services = await deps.store.update(tx => {
    const chosen = choose(tx)
    for (const service of chosen) {
      requireRestartable(tx, service)
      const { spec } = service
      const task = spec?.task && { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 }
      const next = task && admitServiceUpdate(tx, service, { ...spec, task }, origin)
      if (next)
        saveService(tx, transition(next, { kind: 'restart' }, origin.nowMs), authorOf(caller))
    }
    return chosen
  })
  await storeLateRevisions(
    deps,
    services.map(({ id }) => id),
  )
  return { services: committed(deps, services), warnings: [] }
}

/** A restart would take over an unfinished update, without its phases and its rollback target. */
function requireRestartable(tx: ReadTx, service: Service): void {
  const name = nameOf(service)
  requireNoRollback(tx, stackOf(service) ?? '')
  if (service.stopped)
    throw failedPrecondition(
      `service ${name} is stopped; to start it, run: skein stack start ${stackOf(service) ?? name}`,
    )
  const { open, restart } = rolloutOf(service)
  if (!restart && hasFailedRevision(service))
    throw failedPrecondition(
      `service ${name} has a failed update; first roll it back (${serviceUndoCommand(tx, service) || rollbackCommand(service)}) or try it again (skein service resume ${name})`,
    )
  if (!restart && (open || isUpdating(service) || isPaused(service) || isRolloutHeld(service)))
    throw failedPrecondition(
      `service ${name} has an unfinished update; wait for it, or resume or roll it back (see: skein why ${name})`,
    )
}

/** Omits jobs, and one-off services whose tasks have all finished. */
function restartable(tx: ReadTx, services: readonly Service[]): readonly Service[] {
  return services.filter(({ id, spec }) => {
    const tasks = tx.tasksOfService(id).toSorted(byAge)
    const last = tasks.at(-1)
    const hasFinished = last && hasCompleted(last) && !willBeReplaced(last, tasks)
    return spec !== null && !isJob(spec) && (!hasFinished || tasks.some(isRunnable))
  })
}

function hasOutdatedTasks(tx: ReadTx, service: Service): boolean {
  if (isRolloutHeld(service) || hasFallenBack(service) || rolloutOf(service).restart) return false
  return tx
    .tasksOfService(service.id)
    .some(task => isRunnable(task) && isDirty(task, service, tx.get('node', task.nodeId)))
}

function servicesOf(tx: ReadTx, stack: string): readonly Service[] {
  const services = partsOf(tx, 'service', stack)
  if (services.length === 0) throw new StatusError('NotFound', `stack ${stack} not found`)
  return services
}

function committed({ store }: ControlDeps, services: readonly Service[]): readonly Service[] {
  const stored = store.view(tx => services.flatMap(({ id }) => tx.get('service', id) ?? []))
  return stored.map(service => redact('service', service))
}

// Handlers for one-off commands (`skein run`).
import type {
  CreateOneOffRequest,
  CreateOneOffResponse,
  OneOff,
  OneOffStatus,
  Service,
  WaitOneOffRequest,
  WaitOneOffResponse,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { validateService } from '../../../services/spec/validate.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { newService } from '../../workloads/admission/service.ts'
import {
  requireFreeVolumes,
  requireOwnCommand,
  temporaryVolumeWarnings,
} from '../../workloads/one-off/checks.ts'
import { oneOffJob } from '../../workloads/one-off/job.ts'
import { placeOf } from '../../state/slot-place.ts'
import { oneOffStatus } from '../../workloads/one-off/status.ts'
import { deleteService } from '../../state/delete-service.ts'
import type { ControlDeps } from '../deps.ts'
import { untilTrue } from '../watch/until.ts'
import { requireManualRuns } from '../../../services/schedule/manual.ts'

/** For each stack, the number of commands that can run, and the number of results that are kept. */
const PER_STACK_MAX = 20
const WAIT_MS = 5_000

export async function createOneOff(
  deps: ControlDeps,
  request: CreateOneOffRequest,
): Promise<CreateOneOffResponse> {
  if (request.timeoutMs < 0)
    throw new StatusError('InvalidArgument', 'the timeout must not be negative')
  const id = newId(deps.random)
  return deps.store.update(tx => {
    const service = tx.resolve('service', request.id)
    // A service whose first rollout is waiting or has failed has only its new spec.
    const spec = effectiveService(service).spec ?? service.spec
    const parent = tx.get('service', service.rollout?.hookOf ?? '')
    if (parent || !spec)
      throw failedPrecondition(
        `${nameOf(service)} runs a command for another service; run: skein run ${nameOf(parent)} COMMAND`,
      )
    requireManualRuns(spec)
    const nowMs = deps.clock.now()
    const place = placeOf(tx, service, spec, request.slot)
    const job = oneOffJob(service, spec, request, { id, nowMs, place })
    validateService(job.spec)
    requireFreeVolumes(tx, job)
    requireOwnCommand(tx, service, job, request)
    makeRoom(tx, job.owner)
    tx.create('service', { ...job, endpoint: newService(id, job.spec, nowMs).endpoint })
    return { id, name: nameOf(job), warnings: temporaryVolumeWarnings(spec, job) }
  })
}

/** Removes the stack's oldest results. @throws StatusError if too many commands are running */
function makeRoom(tx: Tx, owner: string): void {
  const jobs = tx.list('service').filter(each => each.oneOff && each.owner === owner)
  const ended = jobs.filter(({ runs }) => !runs?.current)
  if (jobs.length - ended.length >= PER_STACK_MAX)
    throw new StatusError(
      'ResourceExhausted',
      `${owner} already has ${PER_STACK_MAX} one-off commands running; wait for one, or end it with: skein service rm NAME`,
    )
  const endOf = ({ runs }: Service): number => runs?.ended.at(-1)?.endedAtMs ?? 0
  const results = ended.filter(({ oneOff }) => oneOff?.detached)
  for (const { id } of results.toSorted((a, b) => endOf(b) - endOf(a)).slice(PER_STACK_MAX))
    deleteService(tx, id)
}

/** Lets the command start. Repeating the call has no effect. */
export async function startOneOff(
  deps: ControlDeps,
  { id }: { readonly id: string },
): Promise<object> {
  await deps.store.update(tx => {
    const job = requireOneOff(tx, id)
    if (!job.oneOff.released)
      tx.update('service', { ...job, oneOff: { ...job.oneOff, released: true } })
  })
  return {}
}

export async function waitOneOff(
  deps: ControlDeps,
  request: WaitOneOffRequest,
): Promise<WaitOneOffResponse> {
  const read = (): OneOffStatus =>
    deps.store.view(tx => {
      const job = requireOneOff(tx, request.id)
      deps.renewOneOff?.(job.id)
      return oneOffStatus(job, tx.tasksOfService(job.id)[0])
    })
  await untilTrue(deps, WAIT_MS, () => !equal(read(), request.seen))
  return { status: read() }
}

function requireOneOff(tx: ReadTx, reference: string): Service & { readonly oneOff: OneOff } {
  const service = tx.resolve('service', reference)
  if (!service.oneOff)
    throw failedPrecondition(`service ${nameOf(service)} is not a one-off command`)
  return { ...service, oneOff: service.oneOff }
}

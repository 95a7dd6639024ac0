// The handler that begins a sealed copy of a stack. It then runs as a data operation.
// @see docs/design/clones.md#the-operation
import { make } from '../../../proto/codec.ts'
import { type CloneStackRequest, type CloneStackResponse, v1 } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../../proto/timeouts.ts'
import { abortAfter } from '../../../runtime/deadline.ts'
import { hasCode, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { cloneCommand, originsOf } from '../../../services/stack/clone.ts'
import { checkedPlanToken, type PlanFacts } from '../../../services/stack/plan-token.ts'
import { userOf } from '../../access/principal.ts'
import { checkpointOrders, onNodeError } from '../../data/checkpoints/orders.ts'
import { withNodeNames } from '../../data/checkpoints/records.ts'
import { volumeWritability } from '../../data/volumes/directories/mounts.ts'
import { orderNode } from '../../data/volumes/node-orders.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { declaredSettings } from '../../workloads/stack/backup/declared-settings.ts'
import { authorizeClone } from '../../workloads/stack/clone/access.ts'
import { restoreTarget } from '../../workloads/stack/clone/backup.ts'
import { beginClone, type ClonePlan, planClone } from '../../workloads/stack/clone/begin.ts'
import { finishClone } from '../../workloads/stack/clone/finish.ts'
import { PARTS_MAX } from '../../workloads/stack/model/declared.ts'
import { authorOf } from '../author.ts'
import type { ControlDeps } from '../deps.ts'
import { chooseBackup } from '../volume/backup/stack/set-at.ts'
import { checkSpace } from '../volume/space.ts'
import { requireStack } from './checkpoints.ts'
import { inDryRun } from './dry-run.ts'
import { stackVersion } from './plan-facts.ts'

/** The time that a dry run may take to measure the data, within the timeout of the call. */
const MEASURE_MS = 15_000

/** @throws StatusError any error from chooseBackup(), planClone() or deployInto() */
export async function cloneStack(
  deps: ControlDeps,
  request: CloneStackRequest,
  caller: Caller,
): Promise<CloneStackResponse> {
  const { store, clock, random } = deps
  const { name, source, atMs, snapshot, dryRun } = request
  const deadlineMs = clock.monotonic() + REPOSITORY_TIMEOUT_MS
  validate(request)
  store.view(tx => authorizeClone(tx, userOf(tx, caller, clock.now()), source))
  store.view(tx => requireStack(tx, source))
  const choice = { ...request, name: source, commandFor: (id: string) => cloneCommand(request, id) }
  const backup = atMs || snapshot ? await chooseBackup(deps, choice, caller) : undefined
  const [id, author, nowMs] = [newId(random), authorOf(caller), clock.now()]
  const credentialId = caller.person?.credentialId ?? ''
  const begin = (tx: Tx) => {
    const [stack, user] = [requireStack(tx, source), userOf(tx, caller, nowMs)]
    const context = { request, backup, id, user, credentialId, author, nowMs }
    const plan = planClone(tx, stack, context)
    const facts = [backup?.set.id ?? stackVersion(tx, source), planFacts(plan)]
    const planToken = checkedPlanToken(request, `stack ${name}`, facts)
    return { plan, planToken, copy: beginClone(tx, stack, plan, context) }
  }
  await discoverMountedData(deps, (await inDryRun(store, begin)).plan.specs)
  // The source must not be paused for a copy whose deploy would be rejected.
  const deployed = await inDryRun(store, tx =>
    finishClone(tx, begin(tx).copy, {
      nowMs,
      newId: () => newId(random),
      applySettings: declaredSettings(caller, nowMs),
    }),
  )
  const { plan, planToken } = await (dryRun ? inDryRun(store, begin) : store.update(begin))
  const limitMs = Math.max(0, Math.min(MEASURE_MS, deadlineMs - clock.monotonic()))
  const warnings = [
    ...(backup?.warnings ?? []),
    ...plan.warnings,
    ...deployed.warnings,
    ...deployed.steps.flatMap(step => (step.blocked ? `${step.name}: ${step.blocked}` : [])),
    ...(dryRun ? await checkDisks(deps, plan, limitMs) : []),
  ]
  const described = store.view(tx => describe(tx, plan))
  return { ...described, id: dryRun ? '' : id, backup: backup?.set ?? null, warnings, planToken }
}

function validate({
  name,
  without,
  atMs,
  snapshot,
  repository,
  secret,
  node,
}: CloneStackRequest): void {
  checkObjectName(name, 'stack')
  if (without.length > PARTS_MAX)
    throw new StatusError('InvalidArgument', `too many services (the limit is ${PARTS_MAX})`)
  if (!atMs && !snapshot && (repository || secret || node))
    throw new StatusError(
      'InvalidArgument',
      '--from, --secret and --node require --at or --snapshot',
    )
}

function planFacts({ revision, without, data, empty }: ClonePlan): PlanFacts {
  const copied = originsOf(data).map(({ name, nodeId }) => `${name} ${nodeId}`)
  return [
    revision.id,
    without.toSorted(),
    copied.toSorted(),
    empty.map(({ name }) => name).toSorted(),
  ]
}

function describe(tx: ReadTx, plan: ClonePlan): CloneStackResponse {
  const { revision, specs, without, data, empty } = plan
  const copied = originsOf(data.filter(({ backup }) => !backup))
  const written = volumeWritability(tx)
  return make(v1.CloneStackResponse, {
    revision: revision.number,
    services: specs.map(specName).toSorted(),
    without,
    copied: withNodeNames(tx, copied),
    restored: withNodeNames(tx, originsOf(data.filter(({ backup }) => backup))),
    empty,
    pausesSource: copied.some(({ volume }) => written.get(volume) !== false),
  })
}

/**
 * @returns warnings
 * @throws StatusError ResourceExhausted if a node lacks the space
 */
async function checkDisks(
  deps: ControlDeps,
  { data }: ClonePlan,
  limitMs: number,
): Promise<readonly string[]> {
  const { store, clock, openStream } = deps
  if (!openStream) return []
  const restores = data.flatMap(({ volume, origin, backup }) =>
    backup ? restoreTarget(volume, origin.nodeId, backup) : [],
  )
  const live = originsOf(data.filter(({ backup }) => !backup))
  const orders = store.view(tx => checkpointOrders(tx, v1.CheckpointOrder.Step.MEASURE, live))
  const measure = (signal: AbortSignal) =>
    [...orders].map(async ([nodeId, order]): Promise<readonly string[]> => {
      try {
        await orderNode({ ...deps, openStream }, nodeId, order, signal)
        return []
      } catch (cause) {
        const reason = signal.aborted ? new Error('measuring it took too long') : cause
        const error = store.view(tx => onNodeError(tx, nodeId, reason))
        if (hasCode(cause, 'ResourceExhausted') || hasCode(cause, 'FailedPrecondition')) throw error
        return [`could not check whether the data fits on ${error.message}`]
      }
    })
  const warnings = await abortAfter(clock, limitMs, signal =>
    Promise.all([checkSpace(deps, restores, limitMs), ...measure(signal)]),
  )
  return warnings.flat()
}

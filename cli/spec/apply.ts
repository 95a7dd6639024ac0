import { v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { parseBytes, parseNanoCpus } from '../../services/resource/parse.ts'
import { orderFields } from '../../services/spec/default-order.ts'
import { defaultUpdate, monitorFields, taskWithDefaults } from '../../services/spec/defaults.ts'
import { usage } from '../failure.ts'
import { rebalanceConfig } from '../flags/rebalance.ts'
import { applyRollout } from '../flags/rollout.ts'
import { parseGeneric, parsePreference } from '../flags/container.ts'
import { scheduleOf } from '../flags/schedule.ts'
import { durationMs, pairs, ratio, read, wholeNumber } from '../flags/values.ts'
import { applyContainer } from './container.ts'
import { draftOf, type SpecDraft, type TaskDraft } from './draft.ts'
import type { Flags } from './flags.ts'
import { listed, mapped, replaceBy, without } from './lists.ts'
import { applyEndpoint, applyNetworks } from './network.ts'
import type { References } from './references.ts'
import { applyRoutes } from './routes.ts'
import { autoscaleOf } from '../flags/autoscale.ts'
import { PRIORITY_MAX } from '../../services/model/priority.ts'

export const RESTART_CONDITIONS = ['any', 'on-failure', 'none'] as const
export const FAILURE_ACTIONS = ['pause', 'continue', 'rollback'] as const
export const PLACEMENT_STRATEGIES = ['spread', 'binpack'] as const
export const UPDATE_ORDERS = ['stop-first', 'start-first'] as const

/**
 * Applies the flags to a spec: a new spec for `service create`, or the current spec for `service
 * update`. Fields whose flags are not set are left unchanged.
 * @param env the entries returned by envEntries()
 * @throws Failure (usage) if a flag's value is invalid
 */
export function applyFlags(
  spec: SpecDraft,
  flags: Flags,
  references: References,
  env: readonly string[],
): void {
  spec.task ??= draftOf(taskWithDefaults({}))
  spec.annotations ??= { name: '', labels: {} }
  const { labels } = spec.annotations
  const added = pairs('--label', flags.added('label'))
  spec.annotations.labels = mapped(labels, added, flags.removed('label'))
  applyContainer(spec.task, flags, references, env)
  applyResources(spec.task, flags)
  applyRestart(spec.task, flags)
  applyPlacement(spec.task, flags)
  applyLogDriver(spec.task, flags)
  applyNetworks(spec.task, flags, references)
  applyEndpoint(spec, flags)
  applyRoutes(spec, flags)
  applyReplicas(spec, flags)
  applyUpdate(spec, flags, 'update')
  applyUpdate(spec, flags, 'rollback')
  applyMotion(spec, flags)
  applyPriority(spec, flags)
  applyRollout(spec, flags)
  spec.schedule = scheduleOf(spec.schedule ?? null, flags)
}

/** Applies `--drain-wait` and `--rebalance`. The value `default` clears the service's setting. */
function applyMotion(spec: SpecDraft, flags: Flags): void {
  const wait = flags.text('drainWait')
  if (wait === 'default') delete spec.drainWaitMs
  else if (wait !== undefined) spec.drainWaitMs = durationMs('--drain-wait', wait) ?? 0
  const isDefault = flags.text('rebalance') === 'default'
  spec.rebalance = isDefault ? null : rebalanceConfig(spec.rebalance ?? null, flags)
}

function applyPriority(spec: SpecDraft, flags: Flags): void {
  const priority = flags.number('priority', -PRIORITY_MAX, PRIORITY_MAX)
  if (priority === 0) delete spec.priority
  else if (priority !== undefined) spec.priority = priority
}

function applyReplicas(spec: SpecDraft, flags: Flags): void {
  const replicas = flags.number('replicas')
  if (replicas !== undefined) setReplicas(spec, replicas)
  spec.autoscale = autoscaleOf(spec.autoscale ?? null, flags)
  const concurrent = flags.text('maxConcurrent')
  if (concurrent === undefined) return
  if (spec.mode !== 'replicatedJob') {
    throw usage('--max-concurrent can only be used with replicated-job mode')
  }
  spec.replicatedJob.maxConcurrent = wholeNumber('--max-concurrent', concurrent, 1)
}

/**
 * Sets a service's replica count, which suspends autoscaling, or a job's total completions.
 * @throws Failure if the service is in a global mode
 */
export function setReplicas(spec: SpecDraft, replicas: number): void {
  if (spec.autoscale) spec.autoscale.suspended = true
  if (spec.mode === 'replicated') spec.replicated.replicas = replicas
  else if (spec.mode === 'replicatedJob') {
    if (replicas === 0)
      throw usage('a job must have at least 1 replica; to stop the job, remove it')
    spec.replicatedJob.totalCompletions = replicas
  } else throw usage('replicas can only be used with replicated or replicated-job mode')
}

function applyResources(task: TaskDraft, flags: Flags): void {
  const given = [
    'limitCpu',
    'limitMemory',
    'reserveCpu',
    'reserveMemory',
    'memorySwap',
    'memorySwappiness',
  ]
  const generic = flags.added('genericResource').map(text => parseGeneric(text))
  const genericGone = flags.removed('genericResource')
  if (!given.some(name => flags.has(name)) && generic.length === 0 && genericGone.length === 0) {
    return
  }
  const resources = (task.resources ??= draftOf(make(v1.ResourceRequirements, {})))
  const limits = (resources.limits ??= draftOf(make(v1.Resources, {})))
  const reservations = (resources.reservations ??= draftOf(make(v1.Resources, {})))
  limits.nanoCpus = flags.read('limitCpu', parseNanoCpus) ?? limits.nanoCpus
  limits.memoryBytes = flags.read('limitMemory', parseBytes) ?? limits.memoryBytes
  reservations.nanoCpus = flags.read('reserveCpu', parseNanoCpus) ?? reservations.nanoCpus
  reservations.memoryBytes = flags.read('reserveMemory', parseBytes) ?? reservations.memoryBytes
  reservations.generic = replaceBy(
    without('--generic-resource-rm', reservations.generic, genericGone, entry => entry.kind),
    draftOf(generic),
    entry => entry.kind,
  )
  const swap = flags.text('memorySwap')
  if (swap !== undefined) {
    if (limits.memoryBytes === 0) throw usage('--memory-swap requires --limit-memory')
    resources.swapBytes = swap === '-1' ? -1 : read('--memory-swap', swap, parseBytes)
  }
  const swappiness = flags.number('memorySwappiness', -1)
  if (swappiness !== undefined) resources.swappiness = swappiness
}

function applyRestart(task: TaskDraft, flags: Flags): void {
  const restart = (task.restart ??=
    draftOf(taskWithDefaults({}).restart) ?? draftOf(make(v1.RestartPolicy, {})))
  const condition = flags.choice('restartCondition', RESTART_CONDITIONS)
  const maxAttempts = flags.number('restartMaxAttempts')
  if (condition !== undefined) delete restart.unlessCompleted
  if (condition !== undefined || maxAttempts !== undefined) delete restart.unlessFailed
  restart.condition = condition ?? restart.condition
  restart.delayMs = flags.durationMs('restartDelay') ?? restart.delayMs
  restart.windowMs = flags.durationMs('restartWindow') ?? restart.windowMs
  restart.maxAttempts = maxAttempts ?? restart.maxAttempts
}

function applyPlacement(task: TaskDraft, flags: Flags): void {
  const preferences = flags.added('placementPref').map(text => parsePreference(text))
  const goneSpread = flags
    .removed('placementPref')
    .map(text => parsePreference(text, '--placement-pref-rm').spread)
  const lists = [preferences, goneSpread, flags.removed('constraint'), flags.added('constraint')]
  const isRequested = lists.some(list => list.length > 0)
  if (!isRequested && !flags.has('replicasMaxPerNode') && !flags.has('placementStrategy')) return
  const placement = (task.placement ??= draftOf(make(v1.Placement, {})))
  placement.constraints = listed(placement.constraints, flags, 'constraint')
  placement.preferences = [
    ...without('--placement-pref-rm', placement.preferences, goneSpread, entry => entry.spread),
    ...preferences,
  ]
  placement.maxReplicasPerNode = flags.number('replicasMaxPerNode') ?? placement.maxReplicasPerNode
  placement.strategy = flags.choice('placementStrategy', PLACEMENT_STRATEGIES) ?? placement.strategy
}

function applyLogDriver(task: TaskDraft, flags: Flags): void {
  const name = flags.text('logDriver')
  const options = pairs('--log-opt', flags.list('logOpt'))
  if (name !== undefined) task.logDriver = { name, options }
  else if (Object.keys(options).length > 0) {
    const before = task.logDriver ?? { name: '', options: {} }
    task.logDriver = { name: before.name, options: { ...before.options, ...options } }
  }
}

function applyUpdate(spec: SpecDraft, flags: Flags, kind: 'update' | 'rollback'): void {
  const fields = ['Parallelism', 'Delay', 'Monitor', 'FailureAction', 'MaxFailureRatio', 'Order']
  if (!fields.some(field => flags.has(`${kind}${field}`))) return
  if (spec.mode === 'replicatedJob' || spec.mode === 'globalJob') {
    throw usage('update and rollback configuration is not supported for jobs')
  }
  const config = (spec[kind] ??= draftOf(defaultUpdate()))
  const actions = kind === 'update' ? FAILURE_ACTIONS : ['pause', 'continue']
  config.parallelism = flags.number(`${kind}Parallelism`) ?? config.parallelism
  config.delayMs = flags.durationMs(`${kind}Delay`) ?? config.delayMs
  if (flags.has(`${kind}Monitor`)) {
    delete config.monitorSet
    Object.assign(config, monitorFields(flags.durationMs(`${kind}Monitor`)))
  }
  config.failureAction = flags.choice(`${kind}FailureAction`, actions) ?? config.failureAction
  config.maxFailureRatio = flags.value(`${kind}MaxFailureRatio`, ratio) ?? config.maxFailureRatio
  if (flags.has(`${kind}Order`)) {
    delete config.defaultOrder
    delete config.orderSet
    Object.assign(config, orderFields(flags.choice(`${kind}Order`, UPDATE_ORDERS)))
  }
}

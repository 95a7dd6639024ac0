import { PathMatch, v1, type WebRoute } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { parseBytes, parseNanoCpus } from '../../services/resource/parse.ts'
import { orderFields } from '../../services/spec/default-order.ts'
import { defaultUpdate, monitorFields, taskWithDefaults } from '../../services/spec/defaults.ts'
import { Failure, usage } from '../failure.ts'
import { rebalanceConfig } from '../flags/rebalance.ts'
import { applyRollout } from '../flags/rollout.ts'
import { parseGeneric, parsePreference } from '../flags/container.ts'
import { scheduleOf } from '../flags/schedule.ts'
import { pairs, read, wholeNumber } from '../flags/values.ts'
import { applyContainer } from './container.ts'
import { draftOf, type SpecDraft, type TaskDraft } from './draft.ts'
import type { Flags } from './flags.ts'
import { listed, mapped, replaceBy, without } from './lists.ts'
import { applyEndpoint, applyNetworks } from './network.ts'
import type { References } from './references.ts'
import { autoscaleOf } from '../flags/autoscale.ts'
import { applyFieldFlags, givenFlags } from './field-flag.ts'
import {
  PLACEMENT_FIELDS,
  RESTART_FIELDS,
  ROLLBACK_FLAGS,
  SERVICE_FIELDS,
  UPDATE_FIELDS,
} from '../../services/spec/service-fields.ts'
import { ROUTE_LABEL } from '../../services/routes/derive.ts'
import { routeId } from '../../services/routes/identity.ts'
import { publishedTargets, withDefaultPort } from '../../services/routes/address.ts'
import { parseRoute } from '../../services/routes/syntax.ts'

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
  applyFieldFlags(SERVICE_FIELDS, spec, flags)
  applyRebalance(spec, flags)
  applyRollout(spec, flags)
  spec.schedule = scheduleOf(spec.schedule ?? null, flags)
}

/** `--rebalance default` clears the service's setting. */
function applyRebalance(spec: SpecDraft, flags: Flags): void {
  const isDefault = flags.text('rebalance') === 'default'
  spec.rebalance = isDefault ? null : rebalanceConfig(spec.rebalance ?? null, flags)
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
  const { condition, maxAttempts } = applyFieldFlags(RESTART_FIELDS, restart, flags)
  if (condition !== undefined) delete restart.unlessCompleted
  if (condition !== undefined || maxAttempts !== undefined) delete restart.unlessFailed
}

function applyPlacement(task: TaskDraft, flags: Flags): void {
  const preferences = flags.added('placementPref').map(text => parsePreference(text))
  const goneSpread = flags
    .removed('placementPref')
    .map(text => parsePreference(text, '--placement-pref-rm').spread)
  const lists = [preferences, goneSpread, flags.removed('constraint'), flags.added('constraint')]
  const isRequested = lists.some(list => list.length > 0)
  if (!isRequested && givenFlags(PLACEMENT_FIELDS, flags).length === 0) return
  const placement = (task.placement ??= draftOf(make(v1.Placement, {})))
  placement.constraints = listed(placement.constraints, flags, 'constraint')
  placement.preferences = [
    ...without('--placement-pref-rm', placement.preferences, goneSpread, entry => entry.spread),
    ...preferences,
  ]
  applyFieldFlags(PLACEMENT_FIELDS, placement, flags)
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
  const table = kind === 'update' ? UPDATE_FIELDS : ROLLBACK_FLAGS
  if (givenFlags(table, flags).length === 0) return
  if (spec.mode === 'replicatedJob' || spec.mode === 'globalJob') {
    throw usage('update and rollback configuration is not supported for jobs')
  }
  const config = (spec[kind] ??= draftOf(defaultUpdate()))
  const { monitorMs, order } = applyFieldFlags(table, config, flags)
  if (monitorMs !== undefined) {
    delete config.monitorSet
    Object.assign(config, monitorFields(monitorMs))
  }
  if (order !== undefined) {
    delete config.defaultOrder
    delete config.orderSet
    Object.assign(config, orderFields(order))
  }
}

/** Applies `--route`, `--route-add` and `--route-rm`. Apply the published ports first. */
function applyRoutes(spec: SpecDraft, flags: Flags): void {
  const targets = publishedTargets(spec.endpoint?.ports ?? [])
  const flag = flags.has('routeAdd') ? '--route-add' : '--route'
  const added = flags
    .added('route')
    .map(text => withDefaultPort(read(flag, text, parseRoute), targets))
  const removed = flags.removed('route').map(text => removedId(spec.routes, text))
  const kept = without('--route-rm', spec.routes, removed, routeId)
  spec.routes = replaceBy(kept, draftOf(added), routeId)
}

/** An exact route can be removed by its host and path alone, unless another route has those. */
function removedId(routes: readonly WebRoute[], text: string): string {
  const given = read('--route-rm', text, parseRoute)
  const ids = [text, routeId(given), routeId({ ...given, match: PathMatch.MATCH_EXACT })]
  const [found = given] = ids.flatMap(id => routes.filter(route => routeId(route) === id))
  if (!found.fromLabels) return routeId(found)
  throw new Failure(
    `--route-rm: route ${routeId(found)} is derived from a label or an environment variable; remove that instead, for example with --label-rm ${ROUTE_LABEL}`,
  )
}

// The last revision that worked, which a service keeps until its newest revision has worked too.
// @see docs/design/fallback.md
import {
  type RevisionWatch,
  type Service,
  type ServiceSpec,
  type Task,
  type UpdateConfig,
  UpdateFailureAction,
} from '../../proto/index.ts'
import { isPaused, isPausedManually, isRollback } from './update.ts'
import { memoized } from '../../runtime/collections.ts'

/** How long a revision is watched after its update has completed, unless `monitor` is set. */
export const WATCH_MS = 60_000
/**
 * Twice the time for which errors have to last before they count. With few requests, or errors that
 * the working revision also has, there is never a verdict.
 */
export const VERDICT_WAIT_MS = 30_000

export const NO_WATCH = { workingSpec: null, watch: null } as const

/** Returns the watch for another attempt. What is known about the data and the baseline stays. */
export function restartedWatch(watch: RevisionWatch, nowMs: number): RevisionWatch {
  // After an ended watch, the working revision's errors are too old to excuse anything.
  const stale = watch.ended && { othersTotal: 0, othersErrors: 0 }
  const responses = watch.responses && { ...watch.responses, ...stale, total: 0, errors: 0 }
  const evidence = { responses, doubtful: false, failedSuccessor: '' }
  const { postponedAtMs: _postponedAtMs, ended: _ended, ...kept } = watch
  return { ...kept, ...evidence, startedAtMs: nowMs, completedAtMs: 0 }
}

/** Whether the newest revision is still being judged. */
export function isWatchOpen({ watch }: Service): boolean {
  return watch !== null && !watch.ended
}

/** Returns every spec that the service runs or may return to. What they refer to must be kept. */
export function retainedSpecs({
  spec,
  previousSpec,
  workingSpec,
}: Service): readonly ServiceSpec[] {
  return [spec, previousSpec, workingSpec].flatMap(each => each ?? [])
}

/** Applies `change` to each retained spec. Returns the same object if nothing changes. */
export function mapRetainedSpecs(
  service: Service,
  change: (spec: ServiceSpec) => ServiceSpec,
): Service {
  let result = service
  for (const key of ['spec', 'previousSpec', 'workingSpec'] as const) {
    const stored = service[key]
    const changed = stored && change(stored)
    if (changed !== stored) result = { ...result, [key]: changed }
  }
  return result
}

/** Whether the newest revision has failed, and waits for a user to replace or resume it. */
export function hasFailedRevision(service: Service): boolean {
  return isPaused(service) && !isPausedManually(service)
}

/** Whether the update has failed, and all of its failed slots return to the working revision. */
export function hasFallenBack(service: Service): boolean {
  return hasFailedRevision(service) && mayReturn(service)
}

/** Returns the working revision while its tasks may serve: during the update, or once it failed. */
export function outgoingSpec(service: Service): ServiceSpec | null {
  const { watch, workingSpec } = service
  return watch && (watch.completedAtMs === 0 || hasFailedRevision(service)) ? workingSpec : null
}

/** Whether there is a working revision, and no other image has run on the data of any slot. */
export function mayReturn({ workingSpec, watch }: Service): boolean {
  return workingSpec !== null && watch?.migratedSlots.length === 0
}

/** Whether the slot's data may no longer fit the working revision. */
export function isMigrated({ watch }: Service, slot: Pick<Task, 'slot' | 'nodeId'>): boolean {
  return watch ? setOf(watch.migratedSlots).has(slotName(slot)) : false
}

const setOf = memoized((names: readonly string[]): ReadonlySet<string> => new Set(names))

/**
 * Whether the newest revision has failed although its tasks run, so that all slots return. Only 0.5
 * set `failedSuccessor`, and no other field makes the slots return without blaming their responses.
 */
export function hasFailedAsWhole({ watch }: Service): boolean {
  return Boolean(watch?.responses?.errors || watch?.failedSuccessor)
}

/** Removing a service's routes replaces no task, so the watch keeps their responses. */
export function servesErrors({ spec, watch }: Service): boolean {
  return Boolean(watch?.responses?.errors && spec?.routes.length)
}

/** Returns the spec version after which the service's tasks return mostly errors, or Infinity. */
export function lastGoodVersion(service: Service | undefined): number {
  const hasFailed = service?.watch && servesErrors(service) && hasFailedRevision(service)
  return hasFailed ? service.watch.workingVersion : Infinity
}

export function slotName({ slot, nodeId }: Pick<Task, 'slot' | 'nodeId'>): string {
  return String(slot || nodeId)
}

/** Returns when a completed update can no longer fail, in Unix ms, or undefined if not watched. */
export function watchEndMs(service: Service): number | undefined {
  const completedAtMs = service.watch?.completedAtMs ?? 0
  return completedAtMs === 0 || isPaused(service) || !isWatchOpen(service)
    ? undefined
    : completedAtMs + WATCH_MS
}

/**
 * Returns the service as its working revision runs it, or undefined if it has none. Settings that
 * replace no task, such as the replica count, are those of `settings`.
 */
export function workingService(service: Service, settings = service.spec): Service | undefined {
  const { workingSpec, watch, meta } = service
  if (!workingSpec || !watch || !settings) return undefined
  const { task, endpoint, routes } = workingSpec
  return {
    ...service,
    spec: { ...settings, task, endpoint, routes },
    meta: meta && { ...meta, specVersion: watch.workingVersion },
  }
}

/** Whether the service is rolled back, and has no working revision to fall back to. */
export function isLastResort(service: Service): boolean {
  // Only an automatic rollback discards the spec that it replaces.
  return isRollback(service) && !(service.watch && service.previousSpec)
}

/** Returns the settings by which the newest revision is judged. */
export function watchConfig(service: Service): UpdateConfig | null {
  const { update = null, rollback = null } = service.spec ?? {}
  return isRollback(service) ? rollback : update
}

export function mayFailRevision(service: Service): boolean {
  const configs = [service.spec?.update, watchConfig(service)]
  return (
    !isLastResort(service) &&
    configs.every(each => each?.failureAction !== UpdateFailureAction.FAILURE_CONTINUE)
  )
}

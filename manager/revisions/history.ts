// A service's revision history. Revisions are written in the same transaction that changes the
// spec.
import { make } from '../../proto/codec.ts'
import {
  type Event,
  type Revision,
  RolloutCode,
  type RolloutReason,
  RolloutVerdict,
  type Service,
  v1,
} from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import { redacted } from '../../services/permissions/field.ts'
import { TASK_SPEC } from '../../services/permissions/specs.ts'
import { LIMITS, serviceBytes } from '../../services/spec/limits.ts'
import { SPEC_CHANGED } from '../state/store/kinds.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { rolloutOf } from '../../services/release/rollout-record.ts'
import { reasonText } from '../../services/release/rollout-text.ts'
import { hasFailedRevision, retainedSpecs } from '../../services/release/working-revision.ts'

/** The default number of revisions to retain per service, not counting pinned revisions. */
export const REVISION_LIMIT = 20

/**
 * When a service version was accepted and who submitted it, as recorded in the cluster's events.
 */
type Origin = Pick<Event, 'objectId' | 'version' | 'atMs' | 'author'>

/**
 * Creates or updates a service. Also stores a revision for a new spec, and the result of its
 * rollout.
 * @param options `spec` controls whether the spec is given a new version. By default, a new version
 * is assigned if the spec object was replaced.
 */
export function saveService(
  tx: Tx,
  service: Service,
  author: string,
  options?: { readonly spec: boolean },
): void {
  const before = tx.get('service', service.id)
  const spec = options?.spec ?? service.spec !== before?.spec
  if (before) tx.update('service', service, { spec })
  else tx.create('service', service)
  const hasNewResult =
    before?.rollout?.verdict !== service.rollout?.verdict ||
    (before !== undefined && hasFailedRevision(before) !== hasFailedRevision(service))
  if (spec || hasNewResult) recordRevisions(tx, [service.id], author)
}

/**
 * Stores the revision histories of services that were updated in this transaction. Returns the IDs
 * of the new revisions.
 */
export function recordRevisions(tx: Tx, ids: readonly string[], author: string): readonly string[] {
  const all = tx.list('revision')
  const wanted = new Set(ids)
  const byService = Map.groupBy(
    all.filter(({ serviceId }) => wanted.has(serviceId)),
    ({ serviceId }) => serviceId,
  )
  const added: string[] = []
  for (const id of wanted) {
    const service = tx.get('service', id)
    if (!service?.meta) continue
    const origin = { objectId: id, version: SPEC_CHANGED, atMs: service.meta.updatedAtMs, author }
    const usedBytes = retainedSpecs(service).reduce((sum, spec) => sum + serviceBytes(spec), 0)
    const usage = { usedBytes, revisions: all.length + added.length }
    added.push(...writeHistory(tx, service, byService.get(id) ?? [], [origin], usage))
  }
  return added
}

/**
 * Stores the revisions that historyOf() returns, if they fit into the transaction. Returns the IDs
 * of the new revisions.
 */
export function storeHistory(
  tx: Tx,
  service: Service,
  origins: readonly Origin[],
): readonly string[] {
  const usage = { usedBytes: 0, revisions: tx.list('revision').length }
  return writeHistory(tx, service, storedOf(tx, service.id), origins, usage)
}

/**
 * @param usedBytes the size of the specs that the transaction has already written
 * @param revisions the number of revisions in the cluster
 */
function writeHistory(
  tx: Tx,
  service: Service,
  stored: readonly Revision[],
  origins: readonly Origin[],
  { usedBytes, revisions }: { readonly usedBytes: number; readonly revisions: number },
): readonly string[] {
  const history = completed(tx, service, stored, origins)
  const changed = history.filter(revision => !stored.includes(revision))
  const bytes = changed.reduce((sum, { spec }) => sum + serviceBytes(spec), usedBytes)
  const isFull = revisions + changed.length > LIMITS.objects.most
  if (isFull || bytes > 2 * LIMITS.specBytes.most) return []
  for (const { id } of stored) if (!history.some(kept => kept.id === id)) tx.delete('revision', id)
  for (const revision of changed) {
    if (revision.meta) tx.update('revision', revision)
    else tx.create('revision', revision)
  }
  return changed.filter(({ meta }) => !meta).map(({ id }) => id)
}

/**
 * Returns a service's retained revisions, oldest first. The current and previous specs are included
 * even if they have not been stored yet, in which case they have no `meta`.
 */
export function historyOf(
  tx: ReadTx,
  service: Service,
  origins: readonly Origin[] = [],
): readonly Revision[] {
  const history = completed(tx, service, storedOf(tx, service.id), origins)
  return history.map(revision => ({ ...revision, specVersion: specVersionOf(revision) }))
}

function storedOf(tx: ReadTx, id: string): readonly Revision[] {
  return byServiceId(tx.list('revision')).get(id) ?? []
}

const byServiceId = memoized((all: readonly Revision[]) => Map.groupBy(all, each => each.serviceId))

/**
 * Returns the spec version of a revision. A revision that was written together with its spec has
 * the version of that transaction.
 */
export function specVersionOf({ specVersion, meta }: Revision): number {
  return specVersion || (meta?.specVersion ?? 0)
}

/**
 * Adds missing revisions and rollout results to the history, and drops the oldest revisions that
 * exceed the limit.
 */
function completed(
  tx: ReadTx,
  service: Service,
  stored: readonly Revision[],
  origins: readonly Origin[],
): readonly Revision[] {
  const [cluster] = tx.list('cluster')
  const newest = stored.at(-1)
  const newestVersion = newest ? specVersionOf(newest) : 0
  const isMissing = (version: number): boolean =>
    newestVersion !== SPEC_CHANGED && (version === SPEC_CHANGED || version > newestVersion)
  const missing = [
    { spec: service.previousSpec, version: service.previousSpecVersion, message: '' },
    { spec: service.spec, version: service.meta?.specVersion ?? 0, message: service.message },
  ]
    // Skip a spec that was set and then replaced within this transaction, because that spec was
    // never assigned a version.
    .filter(({ version }, at) => at > 0 || version !== SPEC_CHANGED)
    .filter(({ spec, version }) => spec && isMissing(version))
    .map(({ spec, version, message }, at): Revision => {
      const number = (newest?.number ?? 0) + 1 + at
      const { atMs = 0, author = '' } =
        origins.find(each => each.objectId === service.id && each.version === version) ?? {}
      const specVersion = version === SPEC_CHANGED ? 0 : version
      const about = { serviceId: service.id, number, specVersion, atMs, author, message }
      const revision = make(v1.Revision, { id: revisionId(service.id, number), ...about })
      const task = spec?.task && redacted(TASK_SPEC, spec.task)
      return { ...revision, spec: spec && { ...spec, task: task ?? null } }
    })
  const all = withFailures([...stored, ...missing], service)
  const limit = cluster?.spec?.revisionLimit || REVISION_LIMIT
  const unpinned = all.filter(({ pinned }) => !pinned)
  const over = unpinned.slice(0, Math.max(0, unpinned.length - limit))
  return all.filter(each => !over.includes(each)).map(each => withResult(each, service))
}

/**
 * Returns the revision with the result of its rollout attached. Returns the same object if it is
 * already up to date or there is no result.
 */
function withResult(revision: Revision, { rollout }: Service): Revision {
  if (!rollout?.specVersion || rollout.verdict === RolloutVerdict.ROLLOUT_OPEN) return revision
  const { message, logLines, specVersion } = rollout
  const result = [message, ...logLines].join('\n')
  const isKnown = specVersionOf(revision) !== specVersion || revision.result === result
  return isKnown ? revision : { ...revision, result }
}

/**
 * Marks the newest revision while failures have paused its update, and the one before it if they
 * have rolled it back. Older revisions keep their mark.
 */
function withFailures(history: readonly Revision[], service: Service): readonly Revision[] {
  const { pause, updateReason, verdict } = rolloutOf(service)
  // The result of a reverted rollout already describes the failure.
  const isRolledBack =
    updateReason?.code === RolloutCode.ROLLED_BACK_BY_FAILURE &&
    verdict !== RolloutVerdict.ROLLOUT_REVERTED
  const marked = (revision: Revision, reason: RolloutReason | null): Revision => {
    const { failure: stored = '', ...unmarked } = revision
    const failure = reason?.failure || reasonText(reason)
    return failure === stored ? revision : { ...unmarked, ...(failure && { failure }) }
  }
  return history.map(each => {
    if (each === history.at(-1)) return marked(each, hasFailedRevision(service) ? pause : null)
    return isRolledBack && each === history.at(-2) ? marked(each, updateReason) : each
  })
}

export function revisionId(serviceId: string, number: number): string {
  return `${serviceId}.${number}`
}

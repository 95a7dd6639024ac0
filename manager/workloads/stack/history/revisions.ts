// Stack revisions. Each deploy that changes something writes a revision in the same transaction. A
// rollback deploys the contents of an earlier revision.
import { codec, make } from '../../../../proto/codec.ts'
import {
  type Revision,
  ServiceResult,
  type Stack,
  type StackContent,
  type StackPart,
  v1,
  type Service,
  type Task,
} from '../../../../proto/index.ts'
import { StatusError, objectError } from '../../../../runtime/errors.ts'
import {
  isProvisional,
  isUnfinished,
  rollbackTarget,
} from '../../../../services/release/deploy-outcome.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { NO_POLICY, policyOf } from '../../../../services/backup/volume-policy.ts'
import { successorName } from '../../../allocator/replaced-networks.ts'
import { REVISION_LIMIT, revisionId } from '../../../revisions/history.ts'
import { versionedVolumes } from '../../../data/volumes/seed/versions.ts'
import type { ReadTx, Tables, Tx } from '../../../state/store/types.ts'
import type { DeclaredResource, DeclaredStack } from '../model/declared.ts'
import { isPendingSuccessor } from '../handover/pending.ts'
import { type PartKind, SOURCE_LABEL, partsOf, declaredNameOf } from '../model/labels.ts'
import { migrationNames } from '../../../../services/release/migrations.ts'
import { isOn } from '../../networks/attachments.ts'
import { fitsInTransaction } from './size.ts'
import { volumesWithPolicy } from '../data/backup-settings.ts'
import { servicesOf, revisionsOf, portable } from '../../../revisions/stacks.ts'
import { isMonitored } from '../../../../services/release/monitor.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isDesired, isServing } from '../../../../services/task/task.ts'
import { isPaused, isUpdating } from '../../../../services/release/update.ts'
import { isWatchOpen, WATCH_MS } from '../../../../services/release/working-revision.ts'
import { declaredBackupSettings } from '../../../../services/backup/stack-backup.ts'

/** Maximum size of a revision, which must fit in the deploy's transaction. */
const REVISION_BYTES = 512 * 1024

const revisions = codec(v1.Revision)

export interface RevisionMetadata {
  readonly nowMs: number
  readonly author: string
  readonly message: string
}

type DeployMetadata = RevisionMetadata &
  Pick<
    DeclaredStack,
    'atomic' | 'commit' | 'copyStart' | 'imagesFrom' | 'isRollback' | 'restoredCheckpointId'
  > & {
    readonly checkpointId?: string | undefined
  }

/**
 * Records the stack's current contents as its newest revision, and deletes the oldest revisions
 * beyond the cluster's limit.
 * @param changed names of the services that the deploy changed. If omitted, no deploy outcome is
 * tracked.
 * @returns the revision number, or 0 if no revision was written
 * @throws StatusError ResourceExhausted if the revision of an atomic deploy is too large
 */
export function recordStackRevision(
  tx: Tx,
  stack: Stack,
  {
    nowMs,
    author,
    message,
    atomic,
    commit,
    copyStart,
    imagesFrom,
    isRollback,
    checkpointId,
    restoredCheckpointId,
  }: DeployMetadata,
  changed?: readonly string[],
): { readonly revision: number; readonly warnings: readonly string[] } {
  const [cluster] = tx.list('cluster')
  const kept = revisionsOf(tx, stack.id)
  const number = (kept.at(-1)?.number ?? 0) + 1
  const content = currentContent(tx, stack)
  // A rollback does not wait for its migrations, because they may reject the newer schema.
  const ignored = migrationNames(isRollback ? content.services : [])
  const names = changed ? awaitedServices(tx, content, changed, kept.at(-1)) : []
  const target = atomic && rollbackTarget(kept, number)
  const working = (target ? servicesOf(tx, content.name) : [])
    .filter(service => !names.includes(nameOf(service)) && isRunningSteadily(tx, service, nowMs))
    .map(nameOf)
  const outcome = changed
    ? make(v1.DeployOutcome, {
        services: names.filter(name => !ignored.has(name)).map(name => ({ name })),
        ...(working.length > 0 && { unchanged: { services: working } }),
        ...(isRollback && !copyStart && { rollback: true }),
        atomic: atomic !== undefined,
        ...atomic,
      })
    : null
  const metadata = {
    stackId: stack.id,
    number,
    atMs: nowMs,
    author,
    message,
    ...(commit && { commit }),
    ...(imagesFrom && { imagesFrom }),
    ...(checkpointId && { checkpointId }),
    ...(restoredCheckpointId && { restoredCheckpointId }),
    ...(outcome && { announced: true }),
  }
  const id = revisionId(stack.id, number)
  const whole = { ...make(v1.Revision, { id, ...metadata }), stack: content, outcome }
  const bytes = revisions.encode(whole).length
  if (bytes <= REVISION_BYTES) tx.create('revision', whole)
  if (bytes > REVISION_BYTES || !fitsInTransaction(tx, author)) {
    tx.delete('revision', id)
    const problem = `stack ${content.name}: this deploy is too large to record as a revision (${bytes} bytes)`
    if (atomic) throw new StatusError('ResourceExhausted', `${problem}, so it cannot be atomic`)
    return { revision: 0, warnings: [problem] }
  }
  const limit = cluster?.spec?.revisionLimit || REVISION_LIMIT
  // A rollback target that is still watched may yet fail, so the last proven one is kept too.
  const proven =
    atomic &&
    rollbackTarget(
      kept.filter(each => !isProvisional(each.outcome)),
      number,
    )
  const unpinned = [...kept, whole].filter(({ pinned }) => !pinned)
  const withData = new Set(stack.checkpoints.map(({ revision }) => revision))
  const cloned = new Set(tx.list('stack').map(({ clone }) => clone?.preparation?.revisionId))
  for (const old of unpinned.slice(0, -limit))
    if (old !== target && old !== proven && !withData.has(old.number) && !cloned.has(old.id))
      tx.delete('revision', old.id)
  const warning = `stack ${content.name}: revision ${number - 1} has not succeeded, so if this deploy fails, the stack will be rolled back to revision ${target?.number}`
  return { revision: number, warnings: target && target !== kept.at(-1) ? [warning] : [] }
}

/** Whether the service is running steadily, so that a failure can be blamed on the deploy. */
function isRunningSteadily(tx: ReadTx, service: Service, nowMs: number): boolean {
  if (!service.spec || isJob(service.spec) || service.stopped) return false
  if (isUpdating(service) || isPaused(service) || isWatchOpen(service)) return false
  const isSteady = (task: Task): boolean =>
    isServing(task) &&
    isEngineUp(tx.get('node', task.nodeId)) &&
    !isMonitored(task) &&
    (task.crashCount === 0 || nowMs >= (task.status?.runningAtMs ?? 0) + WATCH_MS)
  const tasks = tx.tasksOfService(service.id).filter(isDesired)
  return tasks.length > 0 && tasks.every(isSteady)
}

/**
 * Returns the services to wait for: the changed services, plus any services that the previous
 * deploy reverted or left unfinished, or that are still watched. An automatic rollback also waits
 * for the unchanged services that caused it.
 */
function awaitedServices(
  tx: ReadTx,
  { services }: StackContent,
  changed: readonly string[],
  before: Revision | undefined,
): readonly string[] {
  const inherited = (before?.outcome?.services ?? [])
    .filter(each => isUnfinished(each) || each.result === ServiceResult.SERVICE_REVERTED)
    .map(({ name }) => name)
  const broken = (before?.outcome?.restoredRevision ? before.outcome.services : [])
    .filter(each => each.unchanged)
    .map(({ name }) => name)
  const watched = (before?.outcome?.services ?? [])
    .filter(each => each.watched && tx.byName('service', each.name)[0]?.watch)
    .map(({ name }) => name)
  const names = new Set([...changed, ...inherited, ...broken, ...watched])
  const isPending = isPendingSuccessor(tx)
  return services
    .map(specName)
    .filter(name => names.has(name) || tx.byName('service', name).some(isPending))
}

/** Returns the stack's contents, excluding unused resources that are pending removal. */
export function currentContent(tx: ReadTx, stack: Stack): StackContent {
  const name = nameOf(stack)
  const leaving = new Set(stack.leaving.map(({ id }) => id))
  const parts = <K extends PartKind>(kind: K): readonly Tables[K][] =>
    partsOf(tx, kind, name).filter(({ id }) => !leaving.has(id))
  const payloads = (kind: 'secret' | 'config'): StackPart[] =>
    parts(kind).map(({ id }) => ({ kind, id }))
  const specs = servicesOf(tx, name).flatMap(({ spec }) => spec ?? [])
  const backupSettings = declaredBackupSettings(stack)
  return {
    name,
    services: specs.map(spec => portable(tx, spec)),
    networks: partsOf(tx, 'network', name)
      .filter(network => successorName(network) === undefined)
      .filter(({ id }) => !leaving.has(id) || specs.some(({ task }) => isOn(task, id)))
      .flatMap(({ spec }) => spec ?? []),
    payloads: [...payloads('secret'), ...payloads('config')],
    volumes: volumesWithPolicy(tx, name).map(volume => ({
      spec: volume.spec,
      ...policyOf(volume),
    })),
    ...(backupSettings && { backupSettings }),
    seedVersions: Object.fromEntries(
      versionedVolumes(tx, name, specs).map(volume => [nameOf(volume), volume.seed?.version ?? 0]),
    ),
  }
}

/** @throws StatusError NotFound if the stack or the revision does not exist */
export function revisionAt(tx: ReadTx, name: string, number: number): Revision {
  const [stack] = tx.byName('stack', name)
  if (!stack) throw new StatusError('NotFound', `stack ${name} not found`)
  const revision = tx.get('revision', revisionId(stack.id, number))
  if (revision?.stack) return revision
  throw new StatusError(
    'NotFound',
    `stack ${name} has no revision ${number}; to list its revisions, run: skein stack history ${name}`,
  )
}

/**
 * Converts a revision into a stack declaration that can be deployed. Deploying it removes any
 * resources added since that revision.
 * @throws StatusError NotFound if the revision, or one of its secrets or configs, has been removed
 */
export function declaredAt(
  tx: ReadTx,
  name: string,
  number: number,
  newId: () => string,
  metadata: RevisionMetadata,
): DeclaredStack {
  const { stack, sourceId, commit, imagesFrom } = revisionAt(tx, name, number)
  const { services, networks, payloads, volumes } = stack ?? make(v1.StackContent, {})
  const since = volumesWithPolicy(tx, name)
    .filter(
      ({ spec }) => !volumes.some(kept => kept.spec?.annotations?.name === spec?.annotations?.name),
    )
    .map(({ spec }) => ({ spec, ...NO_POLICY }))
  return {
    name,
    newId: newId(),
    networks: networks.map(spec => ({
      name: specName(spec),
      spec,
      newId: newId(),
    })),
    secrets: declaredPayloads(tx, 'secret', payloads, newId, `revision ${number} of stack ${name}`),
    configs: declaredPayloads(tx, 'config', payloads, newId, `revision ${number} of stack ${name}`),
    services: services.map(spec => ({ spec, newId: newId() })),
    volumes: [...volumes, ...since].map(volume => ({ volume, newId: newId() })),
    prune: true,
    isRollback: true,
    restoredRevision: number,
    commit,
    imagesFrom,
    seedVersions: stack?.seedVersions ?? {},
    backupSettings: stack?.backupSettings,
    source: tx.get('source', sourceId)?.content ?? null,
    ...metadata,
    message: metadata.message || `rollback to revision ${number}`,
  }
}

function declaredPayloads<K extends 'secret' | 'config'>(
  tx: ReadTx,
  kind: K,
  parts: readonly StackPart[],
  newId: () => string,
  what: string,
): DeclaredResource<NonNullable<Tables[K]['spec']>>[] {
  return parts
    .filter(part => part.kind === kind)
    .map(({ id }) => {
      const object = tx.get(kind, id)
      if (!object?.spec) throw objectError('NotFound', what, `${kind} ${id} has since been removed`)
      const name = declaredNameOf(object)
      const { [SOURCE_LABEL]: _source, ...labels } = object.spec.annotations?.labels ?? {}
      const spec = { ...object.spec, annotations: { name, labels } }
      return { name, spec: spec as NonNullable<Tables[K]['spec']>, newId: newId() }
    })
}

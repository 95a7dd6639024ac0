import { make } from '../../../proto/codec.ts'
import {
  type DeployStackRequest,
  type DeployStackResponse,
  type GetStackSourceResponse,
  type PinStackRevisionRequest,
  type RemoveStackResponse,
  type Revision,
  type RollBackStackRequest,
  type Service,
  type ServiceSpec,
  type Stack,
  type StackPart,
  type StackStep,
  type StackSummary,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { displayName, nameOf } from '../../../services/model/object-names.ts'
import { type FatalMarks, markedStepTexts } from '../../../services/model/step-marks.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { findPreviousDeployment } from '../../workloads/stack/data/previous-deployment.ts'
import { requireValidMessage } from '../../workloads/admission/revision.ts'
import { type DeclaredStack, declaredStack } from '../../workloads/stack/model/declared.ts'
import { deployInto, type StackDeployResult } from '../../workloads/stack/deploy.ts'
import { setAsideNotes } from '../../state/left-volumes.ts'
import { setCheckpointsAside } from '../../workloads/checkpoints/removed-stack.ts'
import { requireNoRollback } from '../../workloads/checkpoints/records.ts'
import { declaredAt, revisionAt } from '../../workloads/stack/history/revisions.ts'
import { PART_KINDS, partsOf, stackOf, type PartKind } from '../../workloads/stack/model/labels.ts'
import { referredBy } from '../../workloads/stack/lifecycle/leaving.ts'
import { unsettledRevision } from '../../workloads/stack/outcome/state.ts'
import { recordOutcomes } from '../../workloads/stack/outcome/loop.ts'
import { deleteSources } from '../../workloads/stack/history/source.ts'
import { endPolicy, volumesWithPolicy } from '../../workloads/stack/data/backup-settings.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { backupSecrets } from '../../data/volumes/backup/secrets.ts'
import { beginRemoval } from '../../workloads/stack/lifecycle/removal.ts'
import { failedPrecondition } from '../sequence.ts'
import { requireBuiltImages, resolveImages } from '../service/resolve-images.ts'
import { requireImages } from '../git/images.ts'
import {
  callingLink,
  forgetRevisions,
  overwriteWarnings,
  pauseLink,
  recordAttemptDeploy,
  renewPause,
} from '../../git/stack-changes.ts'
import { revertWarnings } from '../../git/reverted-variables.ts'
import { authorOf } from '../author.ts'
import { declaredSettings } from '../volume/backup/declared-settings.ts'
import { spansNodes, splitAdvice } from '../../workloads/scheduler/data-groups/advice.ts'
import { releaseEmptyVolumes, splitVolumes } from '../volume/release.ts'
import { requireBundles } from '../service/bundles.ts'
import { requireOriginalDirectories } from '../../data/marks/replaced.ts'
import { checkedPlanToken } from '../../../services/model/plan-token.ts'
import { inDryRun } from './dry-run.ts'
import { deployFacts, stackVersion } from './plan-facts.ts'
import { storedOwner } from '../../state/owner.ts'
import { stackData } from '../../workloads/checkpoints/coverage.ts'
import { rollbackSettingsWarnings } from '../../data/volumes/used-with.ts'
import type { ControlDeps } from '../deps.ts'
import { writableCopyWarnings } from '../../workloads/stack/data/checks.ts'
import { earlierPaths } from '../../workloads/stack/paths/known-locations.ts'
import { storeLateRevisions } from '../service/revision.ts'
import { clusterWarnings } from '../service/warnings.ts'
import { ignoresMigrationErrors } from '../../git/migration-errors.ts'
import { revisionsOf } from '../../workloads/revisions/stacks.ts'
import { withBackupSettings } from '../../../services/model/stack-backup.ts'
import { NO_POLICY } from '../../../services/model/volume-policy.ts'

/**
 * Updates the cluster to match a declared stack, in one transaction.
 * @throws StatusError in the same cases as declaredStack(), requirePreviousDeploymentStopped() and
 * deployInto()
 */
export async function deployStack(
  deps: ControlDeps,
  request: DeployStackRequest,
  caller: Caller,
): Promise<DeployStackResponse> {
  const about = { nowMs: deps.clock.now(), author: authorOf(caller) }
  const declared = declaredStack(request, about, () => newId(deps.random))
  const specs = declared.services.map(({ spec }) => spec)
  const link = deps.store.view(tx => callingLink(tx, caller, declared.name, about.nowMs) ?? null)
  const force = link ? link.forcedCommit === link.attempt?.commit : request.force === true
  // A commit changes only what it says: not even an image that another stack has pulled.
  const scope = link ? 'builds' : request.keepImages ? 'nodes' : 'registry'
  const builds = {
    ids: new Map(Object.entries(request.builtImages)),
    declaredNames: new Map(Object.entries(request.declaredImages)),
  }
  const resolution = await resolveImages(deps, specs, scope, !request.avoidEarlierImages, builds)
  if (link) requireImages(deps, link, resolution)
  requireBuiltImages(resolution, builds, request.dryRun)
  // If a relative path moves, a rollback returns to its earlier directory only if that has files.
  const earlier = deps.store.view(tx => earlierPaths(tx, declared.name, []))
  await discoverMountedData(deps, specs, null, request.locations.length > 0 ? earlier : [])
  const previous = await findPreviousDeployment(deps, declared.name, specs)
  await requireOriginalDirectories(deps, declared.name, specs, request.locations)
  const isAtomic = request.atomic ?? declared.declaresAtomic
  const credentialId = link?.credentialId ?? caller.person?.credentialId ?? ''
  const whole = {
    ...declared,
    force,
    // A migration is previewed while the old project still runs.
    outsideWriters: request.dryRun && !force ? [] : previous.writers,
    // Resolving images can take seconds, and schedules and timeouts start at this time.
    nowMs: deps.clock.now(),
    images: resolution.images,
    commit: link?.attempt?.commit,
    ignoresMigrationErrors: link
      ? ignoresMigrationErrors(link)
      : request.ignoreMigrationErrors === true,
    isUnattended: link !== null && !force,
    ...(isAtomic && { atomic: { credentialId } }),
  }
  const response = await applyStack(deps, request, caller, specs, () => whole)
  if (!request.dryRun) await resolution.retain()
  const imageWarnings = [...resolution.warnings].map(
    ([service, text]) => `service ${service}: ${text}`,
  )
  return {
    ...response,
    warnings: [...imageWarnings, ...previous.warnings, ...response.warnings],
    atomic: isAtomic === true,
  }
}

/**
 * Redeploys an earlier revision of the stack in one transaction.
 * @param restoredCheckpointId is set to preview a rollback with data
 * @throws StatusError NotFound, or any error from deployStack()
 */
export async function rollBackStack(
  deps: ControlDeps,
  request: RollBackStackRequest,
  caller: Caller,
  restoredCheckpointId?: string,
): Promise<DeployStackResponse> {
  const { name, revision: number } = request
  const message = requireValidMessage(request.message)
  const about = { nowMs: deps.clock.now(), author: authorOf(caller), message }
  const specs = deps.store.view(tx => revisionAt(tx, name, number)).stack?.services ?? []
  await discoverMountedData(deps, specs)
  await requireOriginalDirectories(deps, name, specs)
  const reverted = deps.store.view(tx => revertWarnings(tx, name, number))
  const changes = deps.store.view(tx => {
    const { covered, uncovered } = stackData(tx, name, {})
    const restored = tx
      .byName('stack', name)[0]
      ?.checkpoints.find(({ id }) => id === restoredCheckpointId)
    const hasData = restored || covered.length + uncovered.length > 0
    return hasData ? rollbackSettingsWarnings(tx, name, specs, restored?.revision) : []
  })
  const response = await applyStack(deps, request, caller, specs, tx => ({
    ...declaredAt(tx, name, number, () => newId(deps.random), about),
    force: request.force === true,
    restoredCheckpointId,
  }))
  return { ...response, warnings: [...reverted, ...changes, ...response.warnings] }
}

async function applyStack(
  deps: ControlDeps,
  request: Pick<DeployStackRequest, 'name' | 'dryRun' | 'planToken'> & FatalMarks,
  caller: Caller,
  specs: readonly ServiceSpec[],
  declaredIn: (tx: Tx) => DeclaredStack,
): Promise<DeployStackResponse> {
  const { name, dryRun } = request
  const deploy = (tx: Tx): StackDeployResult & { planToken: string; stackVersion: string } => {
    const version = stackVersion(tx, name)
    const link = callingLink(tx, caller, name, deps.clock.now())
    // The output of a Git deploy can be read without the "secrets" permission.
    const revealsValues = link === undefined && deps.permits?.('secrets', name) !== false
    const declared = { ...declaredIn(tx), revealsValues }
    const { nowMs, isRollback } = declared
    recordOutcomes(tx, name, nowMs)
    const result = deployInto(tx, declared, declaredSettings(caller, nowMs))
    const planToken = checkedPlanToken(request, `stack ${name}`, [version, deployFacts(result)])
    if (!dryRun) requireUnmarked(result.steps, request)
    if (link) recordAttemptDeploy(tx, link, result.revision, nowMs)
    const notices = isRollback
      ? pauseLink(tx, name, 'the stack was rolled back', nowMs)
      : link
        ? []
        : [...renewPause(tx, name, nowMs), ...overwriteWarnings(tx, name)]
    // After a dry run, the store no longer has the new specs.
    const ofServices = warningsOf(tx, result.services, clusterWarnings)
    const warnings = [...result.warnings, ...notices, ...ofServices]
    return { ...result, warnings, planToken, stackVersion: version }
  }
  await requireBundles(deps, name, specs, dryRun)
  if (!dryRun) await releaseBeforeDeploy(deps, specs, deploy)
  const deployed = await (dryRun ? inDryRun(deps.store, deploy) : deps.store.update(deploy))
  if (!dryRun) {
    await storeLateRevisions(deps, deployed.services)
    // In the meantime, a task running the previous spec may have caused an empty volume to be bound
    // to a node again.
    const split = deps.store.view(tx => splitVolumes(tx, deployed.services))
    await releaseEmptyVolumes(deps, split)
  }
  return deps.store.view(tx => {
    const written = deployed.services.flatMap(id => tx.get('service', id) ?? [])
    const warnings = [
      ...deployed.warnings,
      ...writableCopyWarnings(specs),
      // The release of empty volumes may have ended a split.
      ...warningsOf(tx, deployed.services, splitAdvice),
    ]
    const services = written.map(service => redact('service', service))
    const unsettled = dryRun ? undefined : unsettledRevision(tx, name)
    return {
      ...deployed,
      stack: publicStack(tx, name) ?? null,
      services,
      warnings,
      marksSteps: true,
      hidesValues: true,
      ...(unsettled && { unsettledRevision: unsettled }),
    }
  })
}

function warningsOf(
  tx: ReadTx,
  serviceIds: readonly string[],
  find: (tx: ReadTx, service: Service) => readonly string[],
): readonly string[] {
  return serviceIds
    .flatMap(id => tx.get('service', id) ?? [])
    .flatMap(service => find(tx, service).map(text => `service ${nameOf(service)}: ${text}`))
}

/** The client has checked a dry run, but the cluster may have changed since then. */
function requireUnmarked(steps: readonly StackStep[], fatal: FatalMarks): void {
  const marked = markedStepTexts(steps, fatal)
  if (marked.length > 0) throw failedPrecondition(marked.join('\n'))
}

/**
 * Unbinds any empty volumes that would cause the stack's data to be split across nodes. This must
 * happen before the deploy is committed, because afterwards a new task could start on a volume's
 * old node and write to the volume. A dry run first ensures that an invalid or unauthorized deploy
 * unbinds nothing.
 */
async function releaseBeforeDeploy(
  deps: ControlDeps,
  specs: readonly ServiceSpec[],
  deploy: (tx: Tx) => StackDeployResult,
): Promise<void> {
  const blank = make(v1.Service, { id: 'new' })
  if (!deps.store.view(tx => specs.some(spec => spansNodes(tx, { ...blank, spec })))) return
  const split = await inDryRun(deps.store, tx => splitVolumes(tx, deploy(tx).services))
  await releaseEmptyVolumes(deps, split)
}

/** Lists the retained revisions of a stack, oldest first. */
export async function listStackRevisions(
  { store }: ControlDeps,
  { name }: { readonly name: string },
): Promise<{ revisions: readonly Revision[] }> {
  return store.view(tx => {
    const stack = byName(tx, name)
    if (!stack) throw new StatusError('NotFound', `stack ${name} not found`)
    return { revisions: revisionsOf(tx, stack.id) }
  })
}

/** Returns the compose file of the stack's last deploy. */
export async function getStackSource(
  { store }: ControlDeps,
  { name }: { readonly name: string },
): Promise<GetStackSourceResponse> {
  return store.view(tx => ({
    source: tx.get('source', byName(tx, name)?.sourceId ?? '') ?? null,
    stackVersion: stackVersion(tx, name),
  }))
}

/** @throws StatusError NotFound if the revision does not exist or has been pruned */
export async function pinStackRevision(
  { store }: ControlDeps,
  { name, number, pinned }: PinStackRevisionRequest,
): Promise<{ revision: Revision }> {
  const revision = await store.update(tx => {
    const changed = { ...revisionAt(tx, name, number), pinned }
    tx.update('revision', changed)
    return changed
  })
  return { revision }
}

/** Lists all stacks, including stacks that another client created and that exist only as labels. */
export async function listStacks(deps: ControlDeps): Promise<{ stacks: StackSummary[] }> {
  return deps.store.view(tx => {
    const summaries = new Map<string, Mutable<StackSummary>>()
    const of = (name: string): Mutable<StackSummary> => {
      const known = summaries.get(name)
      if (known) return known
      const summary = make(v1.StackSummary, { stack: publicStack(tx, name) ?? unrecorded(name) })
      summaries.set(name, summary)
      return summary
    }
    for (const stack of tx.list('stack')) of(nameOf(stack))
    for (const kind of PART_KINDS) {
      for (const object of tx.list(kind)) {
        const name = stackOf(object)
        if (name === undefined) continue
        of(name)[`${kind}s`] += 1
        if ('stopped' in object && object.stopped) of(name).stopped = true
      }
    }
    return { stacks: [...summaries.values()] }
  })
}

/**
 * Removes the stack's services in order. Its networks, secrets and configs are removed once the
 * last task that uses them has stopped, and then the stack itself is removed.
 * @throws StatusError NotFound; FailedPrecondition if a service outside the stack uses one of the
 * stack's objects
 */
export async function removeStack(
  deps: ControlDeps,
  request: { readonly name: string },
): Promise<RemoveStackResponse> {
  const id = newId(deps.random)
  const removed = await deps.store.update(tx => {
    const warnings = [
      ...pauseLink(tx, request.name, 'the stack was removed', deps.clock.now()),
      ...setAsideNotes(tx, partsOf(tx, 'service', request.name)),
      ...setCheckpointsAside(tx, request.name, {
        nowMs: deps.clock.now(),
        newId: () => newId(deps.random),
      }),
    ]
    forgetRevisions(tx, request.name)
    return { ...removeFrom(deps, tx, request.name, id), warnings }
  })
  return { ...removed, services: removed.services.map(service => redact('service', service)) }
}

function removeFrom(
  deps: ControlDeps,
  tx: Tx,
  name: string,
  id: string,
): Omit<RemoveStackResponse, 'warnings'> {
  const stack = byName(tx, name)
  const services = partsOf(tx, 'service', name)
  const kinds = ['network', 'secret', 'config'] as const
  const leaving = kinds.flatMap(kind =>
    partsOf(tx, kind, name).map((object): StackPart => ({ kind, id: object.id })),
  )
  if (!stack && services.length + leaving.length === 0) {
    throw new StatusError('NotFound', `stack ${name} not found`)
  }
  requireUnusedByOthers(deps, tx, name, leaving)
  requireNoRollback(tx, name)
  leaving.push(...beginRemoval(tx, services, deps.clock.now()))
  if (stack) for (const { id: gone } of revisionsOf(tx, stack.id)) tx.delete('revision', gone)
  deleteSources(tx, name)
  for (const volume of volumesWithPolicy(tx, name)) endPolicy(tx, volume)
  const removing = { removing: true, leaving, sourceId: '', checkpoints: [] }
  if (stack) tx.update('stack', { ...withBackupSettings(stack, NO_POLICY, []), ...removing })
  else tx.create('stack', { ...unrecorded(name), id, ...removing })
  const forBackups = backupSecrets(tx)
  const names = (kind: (typeof kinds)[number], isKept = false): string[] =>
    partsOf(tx, kind, name)
      .filter(object => forBackups.has(object.id) === isKept)
      .map(object => displayName(object))
  return {
    services,
    networks: names('network'),
    secrets: names('secret'),
    configs: names('config'),
    keptSecrets: names('secret', true),
  }
}

function requireUnusedByOthers(
  deps: ControlDeps,
  tx: ReadTx,
  name: string,
  parts: readonly StackPart[],
): void {
  const ids = new Map(parts.map(part => [part.id, part.kind as PartKind]))
  for (const service of tx.list('service')) {
    if (stackOf(service) === name) continue
    const used = referredBy(service).find(id => ids.has(id))
    const kind = ids.get(used ?? '')
    if (used === undefined || kind === undefined) continue
    const what = tx.get(kind, used)?.spec?.annotations?.name ?? used
    const isHidden = deps.permits?.('view', storedOwner(service)) === false
    const user = isHidden ? 'a service' : `service ${displayName(service)}`
    throw failedPrecondition(
      `stack ${name}: ${kind} ${what} is in use by ${user}, which is not part of the stack; nothing was removed`,
    )
  }
}

function publicStack(tx: ReadTx, name: string): Stack | undefined {
  const stack = byName(tx, name)
  return stack && redact('stack', stack)
}

function byName(tx: ReadTx, name: string): Stack | undefined {
  return tx.byName('stack', name)[0]
}

function unrecorded(name: string): Stack {
  return make(v1.Stack, { spec: { annotations: { name } } })
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

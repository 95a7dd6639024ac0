// Deploys a stack, or rolls it back to an earlier revision.
import { make } from '../../../proto/codec.ts'
import {
  type DeployStackRequest,
  type DeployStackResponse,
  type RollBackStackRequest,
  type Service,
  type ServiceSpec,
  type StackStep,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { type FatalMarks, markedStepTexts } from '../../../services/stack/step-marks.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { findPreviousDeployment } from '../../workloads/stack/data/previous-deployment.ts'
import { requireValidMessage } from '../../workloads/admission/revision.ts'
import { type DeclaredStack, declaredStack } from '../../workloads/stack/model/declared.ts'
import { deployInto, type StackDeployResult } from '../../workloads/stack/deploy.ts'
import { declaredAt, revisionAt } from '../../workloads/stack/history/revisions.ts'
import { unsettledRevision } from '../../workloads/stack/outcome/state.ts'
import { recordOutcomes } from '../../workloads/stack/outcome/loop.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { requireBuiltImages, resolveImages } from '../service/resolve-images.ts'
import { requireImages } from '../git/images.ts'
import {
  callingLink,
  overwriteWarnings,
  pauseLink,
  recordAttemptDeploy,
  renewPause,
} from '../../git/stack-changes.ts'
import { revertWarnings } from '../../git/reverted-variables.ts'
import { authorOf } from '../author.ts'
import { declaredSettings } from '../../workloads/stack/backup/declared-settings.ts'
import { spansNodes, splitAdvice } from '../../scheduler/data-groups/advice.ts'
import { releaseEmptyVolumes, splitVolumes } from '../volume/release.ts'
import { requireBundles } from '../service/bundles.ts'
import { requireOriginalDirectories } from '../../data/marks/replaced.ts'
import { checkedPlanToken } from '../../../services/stack/plan-token.ts'
import { inDryRun } from './dry-run.ts'
import { deployFacts, promotionFacts, stackVersion } from './plan-facts.ts'
import { preparePromotion } from './promotion.ts'
import { stackData } from '../../data/checkpoints/coverage.ts'
import { rollbackSettingsWarnings } from '../../data/volumes/used-with.ts'
import type { ControlDeps } from '../deps.ts'
import { writableCopyWarnings } from '../../workloads/stack/data/checks.ts'
import { earlierPaths } from '../../workloads/stack/paths/known-locations.ts'
import { storeLateRevisions } from '../service/revision.ts'
import { clusterWarnings } from '../service/warnings.ts'
import { ignoresMigrationErrors } from '../../git/migration-errors.ts'
import { sealDeploy } from '../../workloads/stack/seal/rewrite.ts'
import { publicStack } from './list.ts'
import { asBuilt, pendingImagesOf, withPendingBuilds } from './pending-builds.ts'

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
  const requested = declaredStack(request, about, () => newId(deps.random))
  // The queries below have to be about a copy's own data, too.
  const sealed = deps.store.view(tx => sealDeploy(tx, requested))
  const pending = pendingImagesOf(request)
  const promotion = await preparePromotion(deps, asBuilt(request, pending), sealed, caller)
  const { declared } = promotion
  const specs = declared.services.map(({ spec }) => spec)
  const link = deps.store.view(tx => callingLink(tx, caller, declared.name, about.nowMs) ?? null)
  const force = link ? link.forcedCommit === link.attempt?.commit : request.force === true
  // A commit changes only what it says: not even an image that another stack has pulled.
  const scope = link ? 'builds' : request.keepImages ? 'nodes' : 'registry'
  const builds = {
    ids: new Map(Object.entries(request.builtImages)),
    declaredNames: new Map(Object.entries(request.declaredImages)),
    isDryRun: request.dryRun,
    promoted: promotion.pins,
    kept: new Set(request.keptBuilds),
  }
  const found = await resolveImages(deps, specs, scope, !request.avoidEarlierImages, builds)
  const resolution = withPendingBuilds(found, specs, pending, builds)
  if (link) requireImages(deps, link, resolution)
  requireBuiltImages(resolution, builds)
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
  const response = await applyStack(deps, request, caller, specs, tx => {
    promotion.confirm(tx)
    return whole
  })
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
    const facts = [version, deployFacts(result), promotionFacts(declared.promotion)]
    const planToken = checkedPlanToken(request, `stack ${name}`, facts)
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

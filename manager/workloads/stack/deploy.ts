// A deploy is a single transaction: all of a stack's resources are validated and written together,
// or not at all.
import { make } from '../../../proto/codec.ts'
import {
  type ConfigSpec,
  type NetworkSpec,
  type SecretSpec,
  type Service,
  type Stack,
  StackChange,
  type StackPart,
  type StackStep,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { ErrorCollector } from '../../../runtime/error-collector.ts'
import { mapBackups } from '../../../services/model/backup-destinations.ts'
import { groupsOf } from '../../../services/model/group.ts'
import { displayName, nameOf, specName } from '../../../services/model/object-names.ts'
import { phaseTexts } from '../../../services/model/rollout.ts'
import { isChange } from '../../../services/model/stack-steps.ts'
import { checkChangedMounts } from '../../data/paths/changed-mounts.ts'
import { checkNewPaths } from '../../data/paths/unchecked.ts'
import { admitAddedReplicas } from '../../data/volumes/added-replicas.ts'
import { checkBackedUpVolumes } from '../../data/volumes/backup/single-copy.ts'
import { withRelocatedPaths } from '../../data/volumes/directories/relocated.ts'
import { checkServiceWriters } from '../../data/volumes/exclusive-writers.ts'
import { holderWarnings } from '../../data/volumes/holders/placement.ts'
import type { Tables, Tx } from '../../state/store/types.ts'
import { autoscaleWarnings } from '../admission/autoscale.ts'
import { checkJoined } from '../admission/joined.ts'
import { withLogins, withRestoredLogin } from '../admission/logins.ts'
import { checkOrder } from '../admission/order.ts'
import { checkServiceRoutes } from '../admission/route-checks.ts'
import { admitNewService, admitServiceUpdate } from '../admission/service.ts'
import { failoverWarnings } from '../failover/policy.ts'
import { destinationWarnings } from '../failover/readiness.ts'
import { recordRevision } from '../revisions/history.ts'
import { adviceFor, type ServiceReplacement } from './advice.ts'
import { keepAnonymousVolumes } from './anonymous-volumes.ts'
import { changeStep, newPortTexts } from './change-step.ts'
import { checkData } from './data-checks.ts'
import type { DeclaredResource, DeclaredService, DeclaredStack } from './declared.ts'
import { groupWarnings, quorumWarnings } from './group-checks.ts'
import { groupSteps } from './group-steps.ts'
import { recordStackRevision } from './history.ts'
import { deployKeptVolumes } from './kept-volumes.ts'
import { PART_KINDS, type PartKind, partsOf, stackOf } from './labels.ts'
import { deployIgnoredErrors } from './migration-errors.ts'
import { deployNetwork } from './networks.ts'
import { requireExternalExists, requireOwnedByStack } from './ownership.ts'
import { deployPaths } from './paths/deploy.ts'
import { deployPayload, type PayloadKind, withVersions } from './payloads.ts'
import { finishRemoval } from './removal.ts'
import { deployRenames } from './renames.ts'
import { reserveNames } from './reserved-names.ts'
import { restartDependents } from './restarts.ts'
import { reinstate, retiringWarning, takeOutService } from './retiring.ts'
import { changedFileTargets, deploySeededFiles } from './seeded-files.ts'
import { StackServiceUpdates } from './service-updates.ts'
import { checkSize, fits } from './size.ts'
import { recordSource } from './source.ts'
import { startServices } from './stop.ts'
import { supersededPayloads } from './superseded.ts'
import { checkUnattended } from './unattended.ts'
import {
  type ApplyBackupSettings,
  deployVolume,
  volumesOfDeploy,
  volumesWithPolicy,
} from './volumes.ts'
import { recordMovedRoutes } from './moved-routes.ts'
import { resolveRoutes } from '../../nodes/routes/entries.ts'

export interface StackDeployResult {
  readonly steps: readonly StackStep[]
  /**
   * IDs of all declared services, including unchanged ones, so that the client can wait for them.
   */
  readonly services: readonly string[]
  /** The revision number of the deploy, or 0 if no revision was recorded. */
  readonly revision: number
  readonly warnings: readonly string[]
}

/**
 * Writes the declared stack to `tx`. Idempotent.
 *
 * @throws StatusError NotFound (an external resource is missing), AlreadyExists (a name belongs to
 * an object outside this stack), FailedPrecondition (a network would have to change),
 * InvalidArgument (invalid ports or references), ResourceExhausted (too large for a transaction)
 */
export function deployInto(
  tx: Tx,
  declared: DeclaredStack,
  applySettings: ApplyBackupSettings,
): StackDeployResult {
  finishRemoval(tx, tx.byName('stack', declared.name)[0])
  const services = declared.isRollback
    ? declared.services.map(each => ({
        ...each,
        spec: withRestoredLogin(tx, declared.name, withRelocatedPaths(tx, each.spec)),
      }))
    : declared.services
  return new Deploy(tx, { ...declared, services }).run(applySettings)
}

class Deploy {
  readonly #tx: Tx
  readonly #declared: DeclaredStack
  readonly #steps: StackStep[] = []
  readonly #services: string[] = []
  /** The declared services as they were before the deploy, by ID. */
  readonly #before = new Map<string, Service | undefined>()
  /** IDs of the resources that belong to the stack after the deploy, by kind. */
  readonly #kept: Record<PartKind, string[]> = { network: [], secret: [], config: [], service: [] }
  /** Maps each declared secret or config name to the name of the version that services use. */
  readonly #versions = { secret: new Map<string, string>(), config: new Map<string, string>() }
  /** The services whose tasks are replaced, by name. */
  readonly #replaced = new Map<string, Omit<ServiceReplacement, 'stored'>>()
  readonly #updates: StackServiceUpdates

  constructor(tx: Tx, declared: DeclaredStack) {
    this.#tx = tx
    this.#declared = declared
    this.#updates = new StackServiceUpdates(tx, declared, this.#versions)
  }

  run(applySettings: ApplyBackupSettings): StackDeployResult {
    const { name, networks, secrets, configs, services, nowMs, locations = [] } = this.#declared
    const parts = new ErrorCollector()
    for (const network of networks) parts.run(() => this.#network(network))
    for (const secret of secrets) parts.run(() => this.#payload('secret', secret))
    for (const config of configs) parts.run(() => this.#payload('config', config))
    // Report these errors first, because services that use a rejected resource would only add
    // follow-on errors.
    parts.throwAny()
    const stored = partsOf(this.#tx, 'service', name)
    const earlier = stored.filter(({ retiring }) => !retiring)
    const groups = groupsOf(stored, this.#tx.list('volume'))
    const served = resolveRoutes(this.#tx)
    const superseded = supersededPayloads(this.#tx, this.#declared, this.#kept)
    // Remove resources before creating services, so that a new service can reuse a removed
    // service's port.
    const leaving = this.#takeOut(superseded)
    const errors = new ErrorCollector()
    const kept = keepAnonymousVolumes(this.#tx, services, (stored, requested) =>
      this.#updates.replaces(stored, requested),
    )
    for (const service of kept.services) errors.run(() => this.#service(service))
    errors.throwAny()
    const written = partsOf(this.#tx, 'service', name)
    const moveWarnings = recordMovedRoutes(this.#tx, written, served, nowMs)
    const retiring = deployRenames(this.#tx, this.#declared, stored, this.#before, groups)
    for (const { spec } of services) errors.run(() => checkJoined(this.#tx, spec))
    errors.run(() => checkServiceRoutes(this.#tx, this.#before, nowMs))
    // Stop at the first error, so that a dependency cycle is reported only once.
    errors.run(() => services.forEach(({ spec }) => checkOrder(this.#tx, spec)))
    for (const part of this.#declared.volumes) errors.run(() => this.#volume(part, applySettings))
    errors.throwAny()
    checkServiceWriters(this.#tx, this.#before)
    admitAddedReplicas(this.#tx, this.#before, this.#declared)
    checkBackedUpVolumes(this.#tx, this.#before)
    if (!this.#declared.isRollback) for (const old of earlier) checkChangedMounts(this.#tx, old)
    if (this.#declared.isUnattended) checkUnattended(this.#tx, name, earlier)
    const dataWarnings = [
      ...reserveNames(this.#tx, name, stored, this.#declared.isRollback),
      ...(this.#declared.isRollback ? [] : groupWarnings(this.#tx, name, groups)),
      ...quorumWarnings(this.#tx, earlier),
      ...checkData(this.#tx, earlier, this.#before, nowMs),
      ...deployKeptVolumes(this.#tx, this.#declared, this.#before),
    ]
    this.#record([...leaving, ...retiring.map(({ id }) => ({ kind: 'service', id }))], stored)
    const advised = this.#steps.map(step => this.#advised(step, stored))
    const steps = restartDependents(this.#tx, advised, this.#before, (service, spec) =>
      this.#updates.changed(service, spec, admitServiceUpdate),
    )
    const stack = this.#stack()
    const changes = steps.filter(isChange)
    const changed = changes.filter(({ kind }) => kind === 'service').map(step => step.name)
    const specs = this.#services.flatMap(id => this.#tx.get('service', id)?.spec ?? [])
    const paths = deployPaths(this.#tx, { stack: name, specs, locations, nowMs })
    if (!this.#declared.isRollback) checkNewPaths(this.#tx, this.#before)
    const files = deploySeededFiles(this.#tx, this.#declared, specs)
    const isChanged = changes.length + files.services.length > 0
    const started = startServices(this.#tx, name, nowMs)
    const ignoredErrors = deployIgnoredErrors(this.#tx, this.#declared, this.#services)
    const { author } = this.#declared
    checkSize(this.#tx, name, author)
    const history =
      isChanged && stack
        ? recordStackRevision(this.#tx, stack, this.#declared, [...changed, ...files.services])
        : { revision: 0, warnings: [] }
    const revisions = this.#services.flatMap(id => recordRevision(this.#tx, id, author))
    if (!fits(this.#tx, author)) for (const id of revisions) this.#tx.delete('revision', id)
    const sourceWarnings = recordSource(this.#tx, this.#declared, isChanged)
    return {
      steps: [...steps, ...paths, ...files.steps, ...started, ...groupSteps(this.#tx, name)],
      services: this.#services,
      revision: history.revision,
      warnings: [
        ...history.warnings,
        ...sourceWarnings,
        ...ignoredErrors,
        ...kept.warnings,
        ...dataWarnings,
        ...moveWarnings,
        ...retiring.map(retiringWarning),
        ...[...this.#before].flatMap(([id, before]) =>
          autoscaleWarnings(before, this.#tx.get('service', id)).map(
            text => `service ${nameOf(before)}: ${text}`,
          ),
        ),
        ...volumesWithPolicy(this.#tx, name).flatMap(volume => failoverWarnings(this.#tx, volume)),
        ...volumesWithPolicy(this.#tx, name).flatMap(volume => holderWarnings(this.#tx, volume)),
        ...destinationWarnings(this.#tx, volumesOfDeploy(this.#tx, name, specs), nowMs),
      ],
    }
  }

  #network(part: DeclaredResource<NetworkSpec>): void {
    const deployed = deployNetwork(this.#tx, this.#declared.name, part)
    if (!deployed) return
    this.#keep('network', deployed.id)
    this.#step('network', deployed.change, part.name, { details: deployed.details })
  }

  #volume(
    { volume, newId }: DeclaredStack['volumes'][number],
    applySettings: ApplyBackupSettings,
  ): void {
    const declared = mapBackups(volume, backup => ({
      ...backup,
      secret: this.#versions.secret.get(backup.secret) ?? backup.secret,
    }))
    const step = deployVolume(this.#tx, declared, {
      stack: this.#declared.name,
      newId,
      applySettings,
    })
    if (step) this.#steps.push(step)
  }

  #payload(kind: PayloadKind, part: DeclaredResource<SecretSpec | ConfigSpec>): void {
    const { name, spec } = part
    if (spec === undefined) {
      const found = this.#named(kind, name)
      this.#versions[kind].set(name, name)
      // An exported Compose file declares the stack's own secrets and configs as external.
      if (found && this.#isCurrentPart(found)) {
        this.#keep(kind, found.id)
        this.#step(kind, StackChange.KEEP, name)
      }
      return requireExternalExists(kind, name, found)
    }
    const deployed = deployPayload(this.#tx, this.#declared.name, kind, { ...part, spec })
    const { id, version, change, details } = deployed
    this.#keep(kind, id)
    this.#versions[kind].set(name, version)
    this.#step(kind, change, name, { versionName: version === name ? '' : version, details })
  }

  #service(declared: DeclaredService): void {
    const { spec, newId } = declared
    const tx = this.#tx
    const name = specName(spec)
    const found = this.#named('service', name)
    this.#before.set(found?.id ?? newId, found)
    if (!found) {
      const fresh = admitNewService(
        tx,
        newId,
        withVersions(spec, this.#versions),
        this.#updates.origin(spec),
      )
      const service = this.#declared.isRollback ? { ...fresh, rollout: null } : fresh
      tx.create('service', service)
      this.#keep('service', newId)
      this.#services.push(newId)
      return this.#step('service', StackChange.ADD, name, {
        details: [...newPortTexts(null, spec), ...phaseTexts(service.rollout && spec.rollout)],
      })
    }
    requireOwnedByStack(this.#declared.name, 'service', found)
    this.#keep('service', found.id)
    this.#services.push(found.id)
    const next = this.#updates.updated(found, declared)
    if (next) tx.update('service', next, { spec: true })
    if (found.retiring) reinstate(tx, found.id)
    if (!next)
      return this.#step('service', found.retiring ? StackChange.ADD : StackChange.KEEP, name)
    const isRollout =
      !this.#declared.isRollback &&
      next.rollout !== found.rollout &&
      next.rollout?.startedAtMs === this.#declared.nowMs
    const step = changeStep(found, next, isRollout, this.#declared.hidesValues)
    const causes = changedFileTargets(tx, this.#declared, found).map(
      target => `restarts because ${target} changes`,
    )
    if (step.replacesTasks)
      this.#replaced.set(name, { requested: spec, before: found, after: next })
    this.#steps.push({ ...step, details: [...causes, ...step.details] })
  }

  #advised(step: StackStep, stored: readonly Service[]): StackStep {
    const change = step.kind === 'service' && this.#replaced.get(step.name)
    if (!change) return step
    return { ...step, details: [...step.details, ...adviceFor(this.#tx, { ...change, stored })] }
  }

  /**
   * Removes resources that are no longer declared. Services are removed unless they may have a
   * successor, and other resources once they are unused.
   * @returns the resources whose removal is deferred
   */
  #takeOut(superseded: ReadonlySet<string>): readonly StackPart[] {
    const { prune, services, nowMs } = this.#declared
    const earlier = new Set(this.#stack()?.leaving.map(({ id }) => id))
    const declared = new Set(services.map(({ spec }) => spec.annotations?.name.toLowerCase()))
    const leaving: StackPart[] = []
    for (const kind of PART_KINDS) {
      for (const object of partsOf(this.#tx, kind, this.#declared.name)) {
        const name = displayName(object)
        if (this.#kept[kind].includes(object.id)) continue
        // A hook's job is removed together with its service.
        if ('rollout' in object && object.rollout?.hookOf) continue
        if (kind === 'service' && declared.has(name.toLowerCase())) continue
        const shouldRemove = prune || superseded.has(object.id) || earlier.has(object.id)
        if (shouldRemove && kind === 'service') takeOutService(this.#tx, object.id, nowMs)
        else if (shouldRemove) leaving.push({ kind, id: object.id })
        else this.#keep(kind, object.id)
        if (!superseded.has(object.id) && !earlier.has(object.id))
          this.#step(kind, shouldRemove ? StackChange.TAKE_OUT : StackChange.LEFT_OVER, name)
      }
    }
    return leaving
  }

  #record(leaving: readonly StackPart[], stored: readonly Service[]): void {
    const { name, newId } = this.#declared
    const before = this.#stack()
    const names = (kind: PartKind): string[] =>
      this.#kept[kind].map(id => nameOf(this.#tx.get(kind, id))).toSorted()
    const spec = {
      annotations: before?.spec?.annotations ?? { name, labels: {} },
      services: names('service'),
      networks: names('network'),
      secrets: names('secret'),
      configs: names('config'),
    }
    const services = [...stored, ...partsOf(this.#tx, 'service', name)]
    const known = withLogins(this.#tx, before ?? make(v1.Stack, { id: newId }), services)
    const atomic = this.#declared.declaresAtomic ?? known.atomic
    const recreated = known.removing && { recreatedAtMs: this.#declared.nowMs }
    const after = { ...known, ...recreated, spec, removing: false, leaving, atomic }
    if (before && before.atomic !== atomic)
      this.#step('stack', StackChange.CHANGE, name, { details: [`atomic: ${!atomic} → ${atomic}`] })
    if (before === undefined) this.#tx.create('stack', after)
    else if (!equal({ ...before, meta: null }, { ...after, meta: null }))
      this.#tx.update('stack', after, { spec: true })
  }

  #isCurrentPart(object: Tables[PartKind]): boolean {
    const isLeaving = this.#stack()?.leaving.some(({ id }) => id === object.id) ?? false
    return stackOf(object) === this.#declared.name && !isLeaving
  }

  #stack(): Stack | undefined {
    return this.#tx.byName('stack', this.#declared.name)[0]
  }

  #named<K extends PartKind>(kind: K, name: string): Tables[K] | undefined {
    return this.#tx.byName(kind, name)[0]
  }

  #keep(kind: PartKind, id: string): void {
    this.#kept[kind].push(id)
  }

  #step(
    kind: PartKind | 'stack',
    change: StackChange,
    name: string,
    more: Partial<Pick<StackStep, 'versionName' | 'details'>> = {},
  ): void {
    this.#steps.push(make(v1.StackStep, { kind, change, name, ...more }))
  }
}

// Stages the objects that belong to a stack: its networks, secrets, configs and services.
import { make } from '../../../../proto/codec.ts'
import {
  type ConfigSpec,
  type NetworkSpec,
  type SecretSpec,
  type Service,
  type Stack,
  StackChange,
  type StackPart,
  v1,
} from '../../../../proto/index.ts'
import { settingsText } from '../../../../services/data/checkpoint.ts'
import { withCheckpointSettings } from './checkpoint.ts'
import { equal } from '../../../../runtime/equal.ts'
import { displayName, nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { checkPorts } from '../../../allocator/ports.ts'
import type { ReadTx, Tables, Tx } from '../../../state/store/types.ts'
import { withLogins } from '../../admission/logins.ts'
import { admitNewService } from '../../admission/service.ts'
import { changeStep, createStep } from '../services/change-step.ts'
import type { DeclaredResource, DeclaredService, DeclaredStack } from '../model/declared.ts'
import { declaredNameOf, PART_KINDS, type PartKind, partsOf, stackOf } from '../model/labels.ts'
import { deployNetwork } from '../networks/deploy.ts'
import { requireExternalExists, requireOwnedByStack } from '../model/ownership.ts'
import { deployPayload, type PayloadKind, withVersions } from '../services/payloads.ts'
import { pruneServices } from '../handover/begin.ts'
import { changedFileTargets } from '../data/seeded-files.ts'
import { StackServiceUpdates } from '../services/updates.ts'
import type { ServiceReplacement } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { successorName } from '../../../allocator/replaced-networks.ts'
import { createInCopy } from '../seal/first-start.ts'

/** Writes each object to the transaction, and adds its step to the plan. */
export class StackParts {
  /** The declared services as they were before the deploy, by ID. */
  readonly before = new Map<string, Service | undefined>()
  readonly replaced: ServiceReplacement[] = []
  /** Maps each declared secret or config name to the name of the version that services use. */
  readonly versions = { secret: new Map<string, string>(), config: new Map<string, string>() }
  readonly updates: StackServiceUpdates
  readonly #tx: Tx
  readonly #declared: DeclaredStack
  readonly #plan: StackPlanBuilder
  /** IDs of the resources that belong to the stack after the deploy, by kind. */
  readonly #kept: Record<PartKind, Set<string>> = {
    network: new Set(),
    secret: new Set(),
    config: new Set(),
    service: new Set(),
  }

  constructor(tx: Tx, declared: DeclaredStack, plan: StackPlanBuilder) {
    this.#tx = tx
    this.#declared = declared
    this.#plan = plan
    this.updates = new StackServiceUpdates(tx, declared, this.versions)
  }

  network(part: DeclaredResource<NetworkSpec>): void {
    const deployed = deployNetwork(this.#tx, this.#declared, part)
    if (!deployed) return
    const { id, ...step } = deployed
    this.#kept.network.add(id)
    this.#plan.add({ kind: 'network', name: part.name, ...step })
  }

  payload(kind: PayloadKind, part: DeclaredResource<SecretSpec | ConfigSpec>): void {
    const { name, spec } = part
    if (spec === undefined) {
      const [found] = this.#tx.byName(kind, name)
      this.versions[kind].set(name, name)
      // An exported Compose file declares the stack's own secrets and configs as external.
      if (found && this.#isCurrentPart(found)) {
        this.#kept[kind].add(found.id)
        this.#plan.add({ kind, change: StackChange.KEEP, name })
      }
      return requireExternalExists(kind, name, found)
    }
    const deployed = deployPayload(this.#tx, this.#declared.name, kind, { ...part, spec })
    const { id, version, change, details } = deployed
    this.#kept[kind].add(id)
    this.versions[kind].set(name, version)
    this.#plan.add({ kind, change, name, versionName: version === name ? '' : version, details })
  }

  service(declared: DeclaredService): void {
    const [found] = this.#tx.byName('service', specName(declared.spec))
    const id = found?.id ?? declared.newId
    this.before.set(id, found)
    this.#kept.service.add(id)
    if (found) this.#update(found, declared)
    else this.#create(declared)
  }

  /**
   * Removes resources that are no longer declared. Services are removed unless they may have a
   * successor, and other resources once they are unused.
   * @returns the resources whose removal is deferred
   */
  takeOutUndeclared(): readonly StackPart[] {
    const { prune, services, nowMs } = this.#declared
    const superseded = supersededParts(this.#tx, this.#declared, this.#kept)
    const earlier = new Set(this.#stack()?.leaving.map(({ id }) => id))
    const declared = new Set(services.map(({ spec }) => spec.annotations?.name.toLowerCase()))
    const leaving: StackPart[] = []
    const pruned: string[] = []
    for (const kind of PART_KINDS) {
      for (const object of partsOf(this.#tx, kind, this.#declared.name)) {
        const name = displayName(object)
        if (this.#kept[kind].has(object.id)) continue
        // A hook's job is removed together with its service.
        if ('rollout' in object && object.rollout?.hookOf) continue
        if (kind === 'service' && declared.has(name.toLowerCase())) continue
        const shouldRemove = prune || superseded.has(object.id) || earlier.has(object.id)
        if (shouldRemove && kind === 'service') pruned.push(object.id)
        else if (shouldRemove) leaving.push({ kind, id: object.id })
        else this.#kept[kind].add(object.id)
        if (superseded.has(object.id) || earlier.has(object.id)) continue
        const change = shouldRemove ? StackChange.TAKE_OUT : StackChange.LEFT_OVER
        this.#plan.add({ kind, change, name })
      }
    }
    pruneServices(this.#tx, pruned, nowMs)
    return leaving
  }

  /**
   * Writes the stack object itself, which lists its parts.
   * @param stored all services of the stack before the deploy
   */
  stack(leaving: readonly StackPart[], stored: readonly Service[]): void {
    const { name, newId } = this.#declared
    const before = this.#stack()
    const names = (kind: PartKind): string[] =>
      [...this.#kept[kind]].map(id => nameOf(this.#tx.get(kind, id))).toSorted()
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
    const settled = withCheckpointSettings(known, this.#declared)
    const after = { ...settled, ...recreated, spec, removing: false, leaving, atomic }
    const [was, is] = [before, after].map(each => settingsText(each?.checkpointSettings))
    if (before && was !== is) {
      const details = [`checkpoint: ${was} → ${is}`]
      this.#plan.add({ kind: 'stack', change: StackChange.CHANGE, name, details })
    }
    if (before && before.atomic !== atomic) {
      const details = [`atomic: ${!atomic} → ${atomic}`]
      this.#plan.add({ kind: 'stack', change: StackChange.CHANGE, name, details })
    }
    if (before === undefined) this.#tx.create('stack', after)
    else if (!equal({ ...before, meta: null }, { ...after, meta: null }))
      this.#tx.update('stack', after, { spec: true })
  }

  #create({ spec, newId }: DeclaredService): void {
    const versioned = withVersions(spec, this.versions)
    const fresh = admitNewService(this.#tx, newId, versioned, this.updates.origin(spec))
    const { isRollback, copyStart, nowMs } = this.#declared
    const service = isRollback ? { ...fresh, rollout: null } : fresh
    if (copyStart) createInCopy(this.#tx, fresh, copyStart, nowMs)
    else this.#tx.create('service', service)
    this.#plan.add(createStep(spec, service.rollout !== null))
  }

  #update(found: Service, declared: DeclaredService): void {
    const tx = this.#tx
    requireOwnedByStack(this.#declared.name, 'service', found)
    const next = this.updates.updated(found, declared)
    if (next) tx.update('service', next, { spec: true })
    if (found.retiring) this.#reinstate(found)
    if (!next) {
      const change = found.retiring ? StackChange.ADD : StackChange.KEEP
      return this.#plan.add({ kind: 'service', change, name: specName(declared.spec) })
    }
    const isRollout =
      !this.#declared.isRollback &&
      next.rollout !== found.rollout &&
      next.rollout?.startedAtMs === this.#declared.nowMs
    const causes = changedFileTargets(tx, this.#declared, found).map(
      target => `restarts because ${target} changes`,
    )
    const step = changeStep(tx, found, next, isRollout, causes)
    if (step.replacesTasks)
      this.replaced.push({ requested: declared.spec, before: found, after: next })
    this.#plan.add(step)
  }

  /** Keeps a pruned service that is declared again. */
  #reinstate({ id }: Service): void {
    const service = this.#tx.resolve('service', id)
    if (service.spec) checkPorts(this.#tx, service.spec, id, this.updates.isReleased)
    this.#tx.update('service', { ...service, retiring: false, retirement: null })
  }

  #isCurrentPart(object: Tables[PartKind]): boolean {
    const isLeaving = this.#stack()?.leaving.some(({ id }) => id === object.id) ?? false
    return stackOf(object) === this.#declared.name && !isLeaving
  }

  #stack(): Stack | undefined {
    return this.#tx.byName('stack', this.#declared.name)[0]
  }
}

/**
 * Returns the IDs of superseded secret and config versions, and of replaced networks.
 * They are removed even without `prune`, because no Compose file refers to them.
 * @param kept IDs of the versions that the deploy uses
 */
function supersededParts(
  tx: ReadTx,
  { name: stack, secrets, configs }: DeclaredStack,
  kept: Readonly<Record<PartKind, ReadonlySet<string>>>,
): ReadonlySet<string> {
  const sources = {
    secret: new Set(secrets.map(({ name }) => name)),
    config: new Set(configs.map(({ name }) => name)),
  }
  return new Set([
    ...partsOf(tx, 'network', stack).flatMap(each => (successorName(each) ? each.id : [])),
    ...(['secret', 'config'] as const).flatMap(kind =>
      partsOf(tx, kind, stack)
        .filter(each => sources[kind].has(declaredNameOf(each)) && !kept[kind].has(each.id))
        .map(each => each.id),
    ),
  ])
}

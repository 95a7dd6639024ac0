// Services are updated one by one, and each may fall back. A deploy therefore adds networks and
// aliases, but leaves those in the spec that another service of the stack still needs.
// @see docs/design/handover.md#networks-and-aliases
import type { NetworkAttachmentSpec, Service, ServiceSpec, TaskSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isJob } from '../../../services/model/service.ts'
import { isActive } from '../../../services/model/task.ts'
import { isOverlay } from '../../allocator/allocated.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isRenamed } from './data-checks.ts'
import type { DeclaredService, DeclaredStack } from './declared.ts'
import {
  aliasesOf,
  dependsOn,
  hasOtherFiles,
  hostNamesOf,
  isOn,
  mayReferTo,
  refersTo,
} from './host-references.ts'
import { partsOf, stackOf } from './labels.ts'

export interface KeptNetworks {
  readonly services: readonly DeclaredService[]
  readonly warnings: readonly string[]
}

interface NetworkEdit extends Pick<DeclaredStack, 'name' | 'services' | 'prune' | 'isRollback'> {
  /** Set if one service is updated on its own, so that the others' next specs are unknown. */
  readonly single?: { readonly isFromFile: boolean }
}

interface SpecResolver {
  /** Returns a declared spec with the stored names of its configs. */
  resolved(spec: ServiceSpec): ServiceSpec
  /** Returns a declared spec as it will be stored, if that is known. */
  admitted(old: Service, spec: ServiceSpec): ServiceSpec | null
}

/** A service of the stack. All networks are identified by ID. */
interface StackMember {
  /** The spec in force before the deploy, possibly under an earlier name. */
  readonly before: ServiceSpec | null
  /** Null if the deploy removes the service. */
  readonly after: ServiceSpec | null
  /** Returns `after` as it will be stored, with its image resolved. */
  readonly admitted: () => ServiceSpec | null
  /** The revisions that it runs or may fall back to. */
  readonly running: readonly TaskSpec[]
  /** The networks of `after`, followed by the kept ones. */
  networks: readonly NetworkAttachmentSpec[]
}

/**
 * `docker stack deploy` updates services one by one, so the others may be about to follow. It sends
 * the names of networks, whereas `service update` sends IDs and keeps only what is evidently used.
 * A forced update keeps nothing.
 * @param spec the admitted spec of the update
 * @returns undefined if nothing has to be kept
 */
export function keepNetworksOf(
  tx: ReadTx,
  old: Service,
  spec: ServiceSpec,
  requested: ServiceSpec,
): (Attached & Pick<KeptNetworks, 'warnings'>) | undefined {
  const [name, task] = [stackOf(old), old.spec?.task]
  if (name !== storedOwner(old) || !spec.task || equal(spec.task.networks, task?.networks))
    return undefined
  if (spec.task.forceUpdate > (task?.forceUpdate ?? 0)) return undefined
  const sent = requested.task?.networks ?? []
  const single = {
    isFromFile: sent.length > 0 && sent.every(({ target }) => !isOn(spec.task, target)),
  }
  const { services, warnings } = keepNetworks(
    tx,
    { name, services: [{ spec, newId: old.id }], prune: false, isRollback: false, single },
    { resolved: () => spec, admitted: () => spec },
  )
  const networks = services[0]?.spec.task?.networks
  return networks && warnings.length > 0 ? { networks, warnings } : undefined
}

/**
 * Records the short names that an update of one service exchanges for others. They cannot stay in
 * the spec, because the next update may give them to another service.
 */
export function withFormerAliases(old: Service, next: Service): Service {
  const [had, has] = [aliasesOf(old.spec), aliasesOf(next.spec)]
  if (stackOf(old) !== storedOwner(old) || has.every(name => had.includes(name))) return next
  const formerAliases = (old.spec?.task?.networks ?? []).flatMap(({ target, aliases }) =>
    aliases
      .filter(name => !name.includes('.') && !has.includes(name))
      .map(name => ({ networkId: target, name })),
  )
  return { ...next, formerAliases }
}

/** Call this once the declared networks and configs have been written to `tx`. */
export function keepNetworks(tx: ReadTx, declared: NetworkEdit, specs: SpecResolver): KeptNetworks {
  const members = membersOf(tx, declared, specs)
  const keeper = new NetworkKeeper(tx, declared, members)
  const changing = members.slice(0, declared.services.length).filter(dropsSomething)
  const pairs = changing.flatMap(own =>
    members.filter(peer => peer !== own).map(peer => [own, peer] as const),
  )
  for (const [own, peer] of pairs) keeper.connect(own, peer, peer.running)
  for (const [own, peer] of pairs) keeper.connect(own, peer, peer.after ? [peer] : [])
  if (!declared.single) for (const [own, peer] of pairs) keeper.keepAliases(own, peer)
  const services = declared.services.map((service, index) => {
    const [member, { task }] = [members[index], service.spec]
    if (!member || !task || !changing.includes(member)) return service
    // Admission must resolve the declared networks as the caller wrote them.
    const networks = member.networks.map((each, at) => ({
      ...each,
      target: task.networks[at]?.target ?? each.target,
    }))
    return { ...service, spec: { ...service.spec, task: { ...task, networks } } }
  })
  return { services, warnings: [...keeper.warnings] }
}

/** Returns the declared services in their order, followed by the other stored ones. */
function membersOf(
  tx: ReadTx,
  { name, services, prune }: NetworkEdit,
  specs: SpecResolver,
): readonly StackMember[] {
  const stored = partsOf(tx, 'service', name).filter(each => !each.rollout?.hookOf && !each.oneOff)
  const found = services.map(({ spec }) => stored.find(each => nameOf(each) === specName(spec)))
  const others = stored.filter(each => !found.includes(each))
  const member = (
    old: Service | undefined,
    after: ServiceSpec | null,
    declared?: ServiceSpec,
  ): StackMember => ({
    before: old ? effectiveService(old).spec : null,
    after,
    admitted: () => (old && declared ? specs.admitted(old, declared) : after),
    running: old ? runningSpecs(tx, old) : [],
    networks: after?.task?.networks ?? [],
  })
  return [
    ...services.map(({ spec }, index) =>
      member(
        found[index] ?? others.find(old => prune && isRenamed(old, { ...old, spec })),
        withNetworkIds(tx, specs.resolved(spec)),
        spec,
      ),
    ),
    ...others.map(old => member(old, prune || old.retiring ? null : old.spec)),
  ]
}

function runningSpecs(tx: ReadTx, service: Service): readonly TaskSpec[] {
  const tasks = tx.tasksOfService(service.id).filter(isActive)
  if (tasks.length === 0) return []
  const specs = new Map(tasks.map(({ specVersion, spec }) => [specVersion, spec]))
  return [...specs.values(), service.workingSpec?.task].flatMap(each => each ?? [])
}

function withNetworkIds(tx: ReadTx, spec: ServiceSpec): ServiceSpec {
  if (!spec.task) return spec
  const networks = spec.task.networks.map(each => ({
    ...each,
    target: tx.byName('network', each.target)[0]?.id ?? each.target,
  }))
  return { ...spec, task: { ...spec.task, networks } }
}

/** A job would run again for the second change, and a network mode excludes networks. */
function dropsSomething({ before, after, networks, running }: StackMember): boolean {
  if (!after || isJob(after) || after.task?.container?.networkMode || running.length === 0)
    return false
  return (before?.task?.networks ?? []).some(({ target, aliases }) => {
    const next = networks.find(each => each.target === target)
    return !next || aliases.some(alias => !next.aliases.includes(alias))
  })
}

type Attached = Pick<TaskSpec, 'networks'>

class NetworkKeeper {
  readonly warnings = new Set<string>()
  readonly #tx: ReadTx
  readonly #declared: NetworkEdit
  readonly #members: readonly StackMember[]

  constructor(tx: ReadTx, declared: NetworkEdit, members: readonly StackMember[]) {
    this.#tx = tx
    this.#declared = declared
    this.#members = members
  }

  /** Keeps one network for each revision of the peer that would have none in common with `own`. */
  connect(own: StackMember, peer: StackMember, revisions: readonly Attached[]): void {
    const { single } = this.#declared
    const isDeclared = single?.isFromFile || shared(own.after?.task, peer.after?.task).length > 0
    const isMistake = !isDeclared && (this.#insists(own, peer) || this.#insists(peer, own))
    const names = hostNamesOf(own.before)
    for (const revision of revisions) {
      if (shared(own, revision).length > 0) continue
      const task = peer.running.find(each => each === revision)
      const isUsed =
        task &&
        (single
          ? this.#uses(peer, task, own) || this.#uses(own, own.after?.task, peer)
          : names.some(name => this.#isLastToUse(peer, task, name)))
      const kept = (isDeclared || isMistake || isUsed) && this.#preferred(own, revision)
      if (!kept) continue
      const aliases = kept.aliases.filter(alias => aliasesOf(own.after).includes(alias))
      // The deploy may give a static address to another service.
      own.networks = [...own.networks, { ...kept, aliases, addresses: [], ipv6Addresses: [] }]
      const network = nameOf(this.#tx.get('network', kept.target))
      const command = `skein service update --force --network-rm ${network} ${memberName(own)}`
      this.#warn(
        own,
        isMistake
          ? `stays on network ${network}, because it and ${memberName(peer)} would have no network in common, although one refers to the other. Give them one or, to separate them, run: ${command}`
          : `stays on network ${network}, which connects it to the current revision of ${memberName(peer)}; ${this.#removal(peer, command)}`,
      )
    }
  }

  keepAliases(own: StackMember, peer: StackMember): void {
    // Service.predecessors serves the old revisions of a renamed service's clients.
    const running = specName(own.before) === specName(own.after) ? peer.running : []
    const newest = running.length > 0 ? peer.admitted()?.task : null
    const isOutgoing = (task: TaskSpec): boolean => !!peer.after && hasOtherFiles(task, newest)
    for (const alias of new Set(aliasesOf(own.before))) {
      // A domain name still resolves without the alias, which may be the purpose of the change.
      const isShort = !alias.includes('.')
      const isMistake = !this.#declared.isRollback && isShort && refersTo(peer.after?.task, alias)
      const mayUse = (task: TaskSpec): boolean =>
        this.#isLastToUse(peer, task, alias) || (isShort && isOutgoing(task))
      const users = running.filter(task => isMistake || mayUse(task))
      const finds = (server: Attached | null | undefined, user: Attached): boolean =>
        shared(server, user).some(({ aliases }) => aliases.includes(alias))
      if (!peer.running.some(task => finds(own.before?.task, task))) continue
      for (const user of isMistake ? [peer, ...users] : users) {
        const [on] = shared(own, user)
        if (!on || this.#members.some(each => finds(each, user))) continue
        own.networks = own.networks.map(each =>
          each === on ? { ...on, aliases: [...on.aliases, alias] } : each,
        )
        this.#warn(
          own,
          isMistake
            ? `keeps the alias ${alias}, because the environment or command of ${memberName(peer)} still refers to it; change that reference, or declare the alias`
            : `keeps the alias ${alias}, which the current revision of ${memberName(peer)} may use; ${AGAIN}`,
        )
      }
    }
  }

  /** Whether the file separates a client from a server that it still uses. */
  #insists(client: StackMember, server: StackMember): boolean {
    const task = client.after?.task
    if (this.#declared.isRollback || this.#declared.single || !task || !server.after) return false
    if (shared(client.before?.task, server.before?.task).length === 0) return false
    const isTaken = (name: string): boolean =>
      this.#members.some(({ after }) =>
        shared(after?.task, task).some(({ aliases }) => aliases.includes(name)),
      )
    // `depends_on` may only order the start. It counts if nothing else could use the server.
    const isAlone = (member: StackMember): boolean =>
      this.#members.every(it => it === member || !shared(it.after?.task, member.after?.task).length)
    const names = hostNamesOf(server.before).filter(name => !name.includes('.') && !isTaken(name))
    if (!dependsOn(client.after, specName(server.after)))
      return names.some(name => refersTo(task, name))
    return isAlone(server) || names.some(name => this.#mayReferTo(task, name))
  }

  #uses(client: StackMember, task: TaskSpec | null | undefined, server: StackMember): boolean {
    if (dependsOn(client.after, specName(server.before))) return true
    return !!task && hostNamesOf(server.before).some(name => this.#mayReferTo(task, name))
  }

  /** Whether a running revision has a reference that the deploy removes. */
  #isLastToUse({ after }: StackMember, task: TaskSpec, name: string): boolean {
    if (refersTo(task, name)) return !refersTo(after?.task, name)
    return this.#mayReferTo(task, name) && !(after?.task && this.#mayReferTo(after.task, name))
  }

  #mayReferTo(task: TaskSpec, name: string): boolean {
    return mayReferTo(this.#tx, this.#declared.name, task, name)
  }

  /** The stack's own networks come first, because other stacks may be on the rest. */
  #preferred({ before }: StackMember, revision: Attached): NetworkAttachmentSpec | undefined {
    const attachments = shared(before?.task, revision)
    const networks = attachments
      .flatMap(({ target }) => this.#tx.get('network', target) ?? [])
      .filter(isOverlay)
    const best = networks.find(each => stackOf(each) === this.#declared.name) ?? networks[0]
    return attachments.find(({ target }) => target === best?.id)
  }

  #removal(peer: StackMember, command: string): string {
    return this.#declared.single
      ? `remove it again at least a minute after any update of ${memberName(peer)} has finished or, to separate them, run: ${command}`
      : AGAIN
  }

  #warn(member: StackMember, text: string): void {
    this.warnings.add(`service ${memberName(member)}: ${text}`)
  }
}

const AGAIN =
  'to remove it, deploy again at least a minute after this update has finished, which replaces the tasks once more'

const memberName = ({ before, after }: StackMember): string => specName(after ?? before)

/** Returns the attachments of `own` to the networks that `other` is on too. */
function shared(
  own: Attached | null | undefined,
  other: Attached | null | undefined,
): readonly NetworkAttachmentSpec[] {
  return own?.networks.filter(({ target }) => isOn(other, target)) ?? []
}

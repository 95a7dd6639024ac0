// Predicts which of a deploy's services cannot start because of where their data is, and finds the
// volume moves that resolve that. It works on a private cluster view, with the scheduler's filters.
import { v1, FixKind, type FixStep, type Service } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { namesText } from '../../../services/format/counted.ts'
import { fixCommand, fixStep } from '../../../services/status/fix-steps.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import { joinedService } from '../../../services/service/joined.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { ClusterView } from '../cluster-view.ts'
import { type Filter, passesAll } from '../filters/filter.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { hardFilters } from './group.ts'
import { targetFilters } from './joiners.ts'
import { type DataGroupMember, memberOf } from './member.ts'
import { allowsBesidesVolumes, type PlacedVolume } from './split.ts'
import { make } from '../../../proto/codec.ts'
import { equal } from '../../../runtime/equal.ts'
import { isHeldForBackup, isHeldForRollback } from '../../data/volumes/home.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { isDesired } from '../../../services/task/task.ts'

/**
 * Returns why each blocked service cannot start and what resolves it, by service name.
 * @param before the deploy's services as they were before it, by ID
 */
export function blockedByData(
  tx: ReadTx,
  before: ReadonlyMap<string, Service | undefined>,
): ReadonlyMap<string, string> {
  // An unchanged service may still be waiting since an earlier deploy.
  const needsNode = (service: Service): boolean =>
    service.spec !== before.get(service.id)?.spec ||
    isRolloutHeld(service) ||
    tx.tasksOfService(service.id).some(task => isDesired(task) && task.nodeId === '')
  const followsTarget = ({ spec }: Service): boolean =>
    tx.byName('service', joinedService(spec?.task?.container) ?? '').some(needsNode)
  const members = [...before.keys()]
    .flatMap(id => tx.get('service', id) ?? [])
    .filter(service => !service.stopped && (needsNode(service) || followsTarget(service)))
    .flatMap(service => memberOf(service) ?? [])
    .filter(({ replicas, volumes }) => replicas > 0 && volumes.length > 0)
  return members.length > 0 ? new DataForecast(tx, members).blocked() : new Map()
}

class DataForecast {
  readonly #tx: ReadTx
  readonly #view: ClusterView
  readonly #members: readonly DataGroupMember[]
  /** The service that is assumed to be the first to mount each new volume. */
  readonly #firstUsers = new Map<string, DataGroupMember>()
  /** The moves so far that take each volume along. */
  readonly #moves = new Map<string, readonly FixStep[]>()

  constructor(tx: ReadTx, members: readonly DataGroupMember[]) {
    this.#tx = tx
    this.#view = ClusterView.of(tx)
    this.#members = members
  }

  blocked(): ReadonlyMap<string, string> {
    this.#placeNewVolumes()
    const reasons = new Map<DataGroupMember, string>()
    const stuck = this.#members.filter(member => this.#isStuck(member))
    for (const member of stuck) reasons.set(member, this.#reasonOf(member))
    // Which of two services gets a new volume depends on timing, so either may have to wait.
    for (const member of stuck)
      for (const name of member.volumes) {
        const first = this.#firstUsers.get(name)
        if (!first || reasons.has(first)) continue
        const rivalry = `it shares the new volume ${name} with ${member.name}, and they need different nodes`
        reasons.set(first, `${rivalry}, so only one of them can start`)
      }
    const unresolved = new Set(stuck.filter(member => !this.#resolve(member)))
    const texts = new Map<string, string>()
    for (const member of this.#members) {
      const reason = reasons.get(member)
      const text = reason
        ? `${reason}; ${this.#remedyOf(member, unresolved.has(member))}`
        : this.#crowdingOf(member)
      if (text) texts.set(member.name, text)
    }
    return texts
  }

  /** Replicas that share a volume run on its node, where only one of them can bind a host port. */
  #crowdingOf(member: DataGroupMember): string | undefined {
    const [port] = boundPorts(member.model)
    if (!port || member.replicas < 2 || member.isJob) return undefined
    const second = this.#placedVolumes({ ...member, model: { ...member.model, slot: 2 } })
    const shared = this.#placedVolumes(member).find(first => second.some(it => equal(it, first)))
    if (!shared) return undefined
    return `its replicas share ${shared.name} on ${this.#view.referenceTo(shared.nodeId)}, where only one of them can bind host port ${port}; publish the port without "mode: host", or run one replica`
  }

  /** A service that has only one possible node takes its new volumes there, which ties others. */
  #placeNewVolumes(): void {
    const queue = [...this.#members]
    const byId = new Map(queue.map(member => [member.id, member]))
    for (const member of queue) {
      const fresh = member.volumes.filter(name => !this.#view.volumes.volume(name)?.copies.length)
      const [only, other] = fresh.length > 0 ? this.#nodesFor(member) : []
      if (!only || other) continue
      this.#view.volumes.plan(member.model, only.node.id)
      for (const name of fresh.filter(each => this.#view.volumes.volume(each)?.copies.length)) {
        this.#firstUsers.set(name, member)
        for (const { id } of this.#view.links.mounting(name)) {
          const next = byId.get(id)
          if (next) queue.push(next)
        }
      }
    }
  }

  #nodesFor(member: DataGroupMember): readonly SchedulerNodeInfo[] {
    const filters = this.#filtersOf(member)
    return [...this.#view.nodes.values()].filter(info => passesAll(filters, info))
  }

  #filtersOf(member: DataGroupMember): readonly Filter[] {
    return [
      ...hardFilters(member.model, this.#view),
      ...targetFilters(this.#tx, member, this.#view),
    ]
  }

  #allowsBesidesVolumes(member: DataGroupMember): (info: SchedulerNodeInfo) => boolean {
    const filters = this.#filtersOf(member).filter(({ name }) => name !== 'volume')
    return info => passesAll(filters, info)
  }

  /** A move, backup or rollback of a volume ends by itself. */
  #isStuck(member: DataGroupMember): boolean {
    const isBusy = member.volumes.some(name => {
      const volume = this.#view.volumes.volume(name)
      return volume?.move || isHeldForBackup(volume) || isHeldForRollback(volume)
    })
    if (isBusy || this.#nodesFor(member).length > 0) return false
    // Otherwise the data is not the cause.
    const allows = this.#allowsBesidesVolumes(member)
    return [...this.#view.nodes.values()].some(allows)
  }

  #placedVolumes({ model }: DataGroupMember): readonly PlacedVolume[] {
    return mountedVolumes(model).flatMap(mounted => {
      const [nodeId, other] = this.#view.volumes.home(model, mounted).nodeIds
      const isTied = mounted.isRequired && nodeId !== undefined && other === undefined
      return isTied ? [{ name: mounted.name, nodeId }] : []
    })
  }

  #reasonOf(member: DataGroupMember): string {
    const byNode = Map.groupBy(this.#placedVolumes(member), ({ nodeId }) => nodeId)
    const locations = [...byNode].map(([nodeId, volumes]) => {
      const names = namesText([...new Set(volumes.map(({ name }) => name))])
      return `${names} on ${this.#view.referenceTo(nodeId)}`
    })
    if (locations.length > 1) return `its volumes are on different nodes (${locations.join('; ')})`
    const [homeId = ''] = byNode.keys()
    const home = this.#view.nodes.get(homeId)
    const filters = this.#filtersOf(member)
    const obstacle = home && filters.map(filter => filter.check(home)).find(Boolean)
    if (obstacle) return `it cannot run where its volumes are (${locations.join()}): ${obstacle}`
    return filters.find(({ name }) => name === 'volume')?.explain(1) ?? 'no node has its data'
  }

  /** Moves the member's volumes to one node in the view. Returns false if no node is suitable. */
  #resolve(member: DataGroupMember): boolean {
    if (this.#nodesFor(member).length > 0) return true
    const sources = Map.groupBy(this.#placedVolumes(member), ({ nodeId }) => nodeId)
    const moves = [...sources].map(([nodeId, volumes]) => this.#moveFrom(nodeId, volumes))
    const allows = this.#allowsBesidesVolumes(member)
    const movesTo = ({ node }: SchedulerNodeInfo): readonly VolumeSet[] =>
      moves.filter(({ nodeId }) => nodeId !== node.id)
    const cost = (info: SchedulerNodeInfo): number =>
      movesTo(info).reduce((sum, { names }) => sum + names.length, 0)
    const [target] = [...this.#view.nodes.values()]
      .filter(info => info.isReady && allows(info) && movesTo(info).every(set => set.allows(info)))
      .sort((a, b) => cost(a) - cost(b) || (a.hostname < b.hostname ? -1 : 1))
    if (!target || moves.length === 0) return false
    for (const set of movesTo(target)) this.#move(set, target.node.id)
    return this.#nodesFor(member).length > 0
  }

  /** A move takes along every volume on the node that a service mounts together with these. */
  #moveFrom(nodeId: string, volumes: readonly PlacedVolume[]): VolumeSet {
    const names = new Set(volumes.map(({ name }) => name.toLowerCase()))
    const users = new Set<DataGroupMember>()
    for (const name of names)
      for (const user of this.#view.links.mounting(name)) {
        if (users.has(user)) continue
        users.add(user)
        for (const other of this.#placedVolumes(user))
          if (other.nodeId === nodeId) names.add(other.name.toLowerCase())
      }
    const checks = [...users].map(({ model }) => allowsBesidesVolumes(model, this.#view))
    // A new volume may not exist yet when the user runs the command.
    const stored = [...names]
      .flatMap(name => this.#tx.byName('volume', name))
      .filter(({ copies }) => copies.length > 0)
    const isMovable = stored.every(({ spec }) => spec?.options['device'] === undefined)
    const [first] = stored
    return {
      nodeId,
      names: [...names],
      subject: first && nameOf(first),
      allows: info => isMovable && first !== undefined && checks.every(check => check(info)),
    }
  }

  #move({ nodeId: from, names, subject = '' }: VolumeSet, nodeId: string): void {
    const { volumes } = this.#view
    const to = { nodeId, nodeName: this.#view.referenceTo(nodeId) }
    const step = fixStep(FixKind.FIX_MOVE_VOLUME, { ...to, volume: subject })
    const before = names.flatMap(name => volumes.volume(name) ?? [])
    // The planned copies become stored ones, because they would otherwise hide the move.
    const planners = new Set(names.flatMap(name => this.#firstUsers.get(name) ?? []))
    for (const { model } of planners) volumes.settled(model)
    for (const [at, volume] of before.entries()) {
      const name = names[at] ?? ''
      const copies = volume.copies.map(copy => (copy.nodeId === from ? { ...copy, nodeId } : copy))
      const spec = volume.spec ?? make(v1.VolumeSpec, { annotations: { name } })
      volumes.putVolume(volume.id || name, { ...volume, spec, copies })
      this.#moves.set(name, [...(this.#moves.get(name) ?? []), step])
    }
  }

  #remedyOf(member: DataGroupMember, isUnresolved: boolean): string {
    const related = member.volumes.flatMap(name =>
      this.#firstUsers.has(name)
        ? [...this.#view.links.mounting(name)].flatMap(({ volumes }) => volumes)
        : name,
    )
    const steps = [...new Set(related.flatMap(name => this.#moves.get(name) ?? []))]
    return isUnresolved || steps.length === 0
      ? 'no volume move resolves this, so change the constraints or mounts of the services that use these volumes'
      : `after the deploy, run: ${fixCommand(steps)}`
  }
}

/** Volumes on one node that move together. */
interface VolumeSet {
  readonly nodeId: string
  readonly names: readonly string[]
  /** The volume that the command names. */
  readonly subject: string | undefined
  allows(target: SchedulerNodeInfo): boolean
}

// Describes what a change of networks or aliases takes from the services of a stack. The change
// itself is applied as it was declared.
// @see docs/design/handover.md#networks-and-aliases
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { namesText } from '../../../services/format/counted.ts'
import { serviceOfMode } from '../../../services/model/joined.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isJob } from '../../../services/model/service.ts'
import { isActive } from '../../../services/model/task.ts'
import { outgoingSpec } from '../../../services/model/working-revision.ts'
import { replacedBy } from '../../allocator/replaced-networks.ts'
import { dependsOn } from '../../gate/dependents.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { aliasesOf, isOn, networksOf, releasedVirtualIps } from './attachments.ts'
import { partsOf, stackOf } from './labels.ts'
import { acceptsConnections } from './name-users.ts'
import { mayCacheAddress } from './restarts.ts'

export interface AttachmentChange {
  readonly before: Service
  readonly after: Service
  /** All services of the stack before the change. */
  readonly stored: readonly Service[]
}

/** Lists the networks that a service leaves, and the peers that it loses, even briefly. */
export function lostPeerTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const had = networksOf(servingSpec(change.before))
  // A service stays on a replaced network for as long as its peers need that.
  const has = networksOf(change.after.spec).flatMap(id => [
    id,
    ...replacedBy(tx, id).map(old => old.id),
  ])
  const left = had.filter(id => !has.includes(id))
  if (left.length === 0) return []
  const parted: string[] = []
  const interrupted: string[] = []
  for (const peer of isJoined(change.after) ? [] : peersOn(change, left)) {
    const next = tx.get('service', peer.id)
    if (!next || next.retiring || isJoined(next)) continue
    if (!isOnAny(next.spec, has)) parted.push(nameOf(peer))
    else if (!isOnAny(servingSpec(peer), has) && isRunning(tx, peer)) interrupted.push(nameOf(peer))
  }
  const names = namesText(left.map(id => nameOf(tx.get('network', id)) || id))
  const texts = [`leaves ${left.length > 1 ? 'networks' : 'network'} ${names}`]
  if (parted.length > 0)
    texts.push(
      `loses its last network in common with ${namesText(parted)}; if they must reach each other, put them on a common network first`,
    )
  if (interrupted.length > 0)
    texts.push(
      `has no network in common with the old tasks of ${namesText(interrupted)} during the update; to avoid that, list both the old and the new networks in one deploy, and remove the old ones in the next`,
    )
  return texts
}

/** Lists the short names that a service gives up while running tasks can resolve them. */
export function lostAliasTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const { before, after, stored } = change
  const has = aliasesOf(after.spec)
  const lost = (servingSpec(before)?.task?.networks ?? [])
    .filter(({ target }) => isOn(after.spec?.task, target))
    .flatMap(({ target, aliases }) =>
      aliases
        .filter(name => !name.includes('.') && !has.includes(name))
        .filter(
          name => !stored.some(({ id }) => aliasesOf(tx.get('service', id)?.spec).includes(name)),
        )
        .filter(() => peersOn(change, [target]).some(peer => isRunning(tx, peer))),
    )
  if (lost.length === 0) return []
  return [
    `is no longer reachable as ${namesText([...new Set(lost)])}; if running tasks use such a name, keep it under aliases until they have been updated`,
  ]
}

/** Lists the removed services that the outgoing tasks of a service can reach until the change. */
export function prunedPeerTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const pruned = peersOn(change, networksOf(servingSpec(change.before))).filter(
    peer =>
      !tx.get('service', peer.id) &&
      !!peer.spec &&
      !isJob(peer.spec) &&
      acceptsConnections(tx, peer),
  )
  if (pruned.length === 0 || !isRunning(tx, change.before)) return []
  return [
    `loses ${namesText(pruned.map(nameOf))} before its old tasks stop; if they need such a service, remove it in a later deploy`,
  ]
}

/** Lists the possible clients that keep running while the service releases a virtual IP. */
export function cachedAddressTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const keepsRunning = (peer: Service): boolean => {
    const next = tx.get('service', peer.id)
    return !!next && !dependsOn(next, change.after) && equal(next.spec?.task, peer.spec?.task)
  }
  const clients = cachingPeers(tx, change).filter(keepsRunning).map(nameOf)
  if (clients.length === 0) return []
  return [
    `releases a virtual IP that ${namesText(clients)} may have cached; to restart such a client with it, add ${nameOf(change.after)} to that client's depends_on`,
  ]
}

function cachingPeers(tx: ReadTx, change: AttachmentChange): readonly Service[] {
  const { before, after } = change
  if (releasedVirtualIps(before, after).length === 0) return []
  return peersOn(change, networksOf(before.spec)).filter(
    peer => mayCacheAddress(peer, before, after) && isRunning(tx, peer),
  )
}

/** Returns the warnings for one service whose update has been written to `tx`. */
export function attachmentWarnings(tx: ReadTx, before: Service): readonly string[] {
  const [stack, after] = [stackOf(before), tx.get('service', before.id)]
  if (stack !== storedOwner(before) || !after || after.spec?.task === before.spec?.task) return []
  const change = { before, after, stored: partsOf(tx, 'service', stack) }
  const clients = cachingPeers(tx, change).map(nameOf)
  const cached = `releases a virtual IP that ${namesText(clients)} may have cached; to restart a client, run: skein service update --force ${clients[0]}`
  return [
    ...lostPeerTexts(tx, change).slice(1),
    ...lostAliasTexts(tx, change),
    ...(clients.length > 0 ? [cached] : []),
  ].map(text => `service ${nameOf(before)}: ${text}`)
}

function peersOn({ before, stored }: AttachmentChange, ids: readonly string[]): readonly Service[] {
  return stored.filter(
    peer =>
      peer.id !== before.id &&
      !peer.oneOff &&
      !peer.rollout?.hookOf &&
      isOnAny(servingSpec(peer), ids),
  )
}

const servingSpec = (service: Service): ServiceSpec | null =>
  outgoingSpec(service) ?? effectiveService(service).spec

const isOnAny = (spec: ServiceSpec | null, ids: readonly string[]): boolean =>
  ids.some(id => isOn(spec?.task, id))

const isRunning = (tx: ReadTx, { id }: Service): boolean => tx.tasksOfService(id).some(isActive)

/** Such a service is on the networks of the service that it joins. */
const isJoined = ({ spec }: Service): boolean =>
  serviceOfMode(spec?.task?.container?.networkMode ?? '') !== undefined

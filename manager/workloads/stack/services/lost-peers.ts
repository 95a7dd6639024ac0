// Describes what a change of networks or aliases takes from the services of a stack. The change
// itself is applied as it was declared.
// @see docs/design/handover.md#networks-and-aliases
import type { Service } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { serviceOfMode } from '../../../../services/service/joined.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isActive } from '../../../../services/task/task.ts'
import { replacedBy } from '../../../allocator/replaced-networks.ts'
import { dependsOn } from '../../../gate/dependents.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { aliasesOf, isOn, networksOf, releasedVirtualIps } from '../../networks/attachments.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import { isOnAny, servingSpec, StackPeers } from './peers.ts'
import { acceptsConnections } from '../handover/names.ts'
import { mayCacheAddress } from './restarts.ts'

export interface AttachmentChange {
  readonly before: Service
  readonly after: Service
  readonly peers: StackPeers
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
  const losing = (question: string, matches: (peer: Service, next: Service) => boolean): string[] =>
    change.peers
      .on(
        change.before,
        joinsAnotherService(change.after) ? [] : left,
        `${question} ${has.join()}`,
        peer => {
          const next = tx.get('service', peer.id)
          return !!next && !next.retiring && !joinsAnotherService(next) && matches(peer, next)
        },
      )
      .map(nameOf)
  const parted = losing('parted from', (_, next) => !isOnAny(next.spec, has))
  const interrupted = losing(
    'late on',
    (peer, next) =>
      isOnAny(next.spec, has) && !isOnAny(servingSpec(peer), has) && hasActiveTask(tx, peer),
  )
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
  const { before, after, peers } = change
  const has = aliasesOf(after.spec)
  const lost = (servingSpec(before)?.task?.networks ?? [])
    .filter(({ target }) => isOn(after.spec?.task, target))
    .flatMap(({ target, aliases }) =>
      aliases
        .filter(name => !name.includes('.') && !has.includes(name))
        .filter(
          name =>
            !peers.stored.some(({ id }) => aliasesOf(tx.get('service', id)?.spec).includes(name)),
        )
        .filter(() => runningPeers(tx, change, [target]).length > 0),
    )
  if (lost.length === 0) return []
  return [
    `is no longer reachable as ${namesText([...new Set(lost)])}; if running tasks use such a name, keep it under aliases until they have been updated`,
  ]
}

/** Lists the removed services that the outgoing tasks of a service can reach until the change. */
export function prunedPeerTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const pruned = change.peers.on(
    change.before,
    networksOf(servingSpec(change.before)),
    'pruned',
    peer =>
      !tx.get('service', peer.id) &&
      !!peer.spec &&
      !isJob(peer.spec) &&
      acceptsConnections(tx, peer),
  )
  if (pruned.length === 0 || !hasActiveTask(tx, change.before)) return []
  return [
    `loses ${namesText(pruned.map(nameOf))} before its old tasks stop; if they need such a service, remove it in a later deploy`,
  ]
}

/** Lists the possible clients that keep running while the service releases a virtual IP. */
export function cachedAddressTexts(tx: ReadTx, change: AttachmentChange): readonly string[] {
  const { before, after, peers } = change
  if (releasedVirtualIps(before, after).length === 0) return []
  const isUnchanged = (peer: Service): boolean =>
    equal(tx.get('service', peer.id)?.spec?.task, peer.spec?.task) && hasActiveTask(tx, peer)
  const clients = peers
    .on(before, networksOf(before.spec), 'unchanged', isUnchanged)
    .filter(peer => !dependsOn(tx.get('service', peer.id) ?? peer, after))
    .filter(peer => mayCacheAddress(peer, before, after))
    .map(nameOf)
  if (clients.length === 0) return []
  return [
    `releases a virtual IP that ${namesText(clients)} may have cached; to restart such a client with it, add ${nameOf(change.after)} to that client's depends_on`,
  ]
}

/** Returns the warnings for one service whose update has been written to `tx`. */
export function attachmentWarnings(tx: ReadTx, before: Service): readonly string[] {
  const [stack, after] = [stackOf(before), tx.get('service', before.id)]
  if (stack !== storedOwner(before) || !after || after.spec?.task === before.spec?.task) return []
  const change = { before, after, peers: new StackPeers(partsOf(tx, 'service', stack)) }
  const clients = runningPeers(tx, change, networksOf(before.spec))
    .filter(peer => mayCacheAddress(peer, before, after))
    .map(nameOf)
  const cached = `releases a virtual IP that ${namesText(clients)} may have cached; to restart a client, run: skein service update --force ${clients[0]}`
  return [
    ...lostPeerTexts(tx, change).slice(1),
    ...lostAliasTexts(tx, change),
    ...(clients.length > 0 ? [cached] : []),
  ].map(text => `service ${nameOf(before)}: ${text}`)
}

function runningPeers(
  tx: ReadTx,
  { before, peers }: AttachmentChange,
  networkIds: readonly string[],
): readonly Service[] {
  return peers.on(before, networkIds, 'running', peer => hasActiveTask(tx, peer))
}

const hasActiveTask = (tx: ReadTx, { id }: Service): boolean => tx.tasksOfService(id).some(isActive)

/** Such a service is on the networks of the service that it joins. */
const joinsAnotherService = ({ spec }: Service): boolean =>
  serviceOfMode(spec?.task?.container?.networkMode ?? '') !== undefined

// A service without routes fails its users through a frontend, such as a reverse proxy.
// @see docs/design/fallback.md#when-a-revision-fails
import type { Service } from '../../../../proto/index.ts'
import { isPaused } from '../../../../services/model/update.ts'
import { workingService } from '../../../../services/model/working-revision.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { dependenciesOf } from './dependencies.ts'

const isRouted = ({ spec }: Service): boolean => Boolean(spec?.routes.length)

/** Returns the routed services of its stack whose responses judge a service without routes. */
export function frontendsOf(tx: ReadTx, service: Service): readonly Service[] {
  if (isRouted(service)) return []
  const peers = peersOf(tx, service)
  const routed = peers.filter(isRouted)
  if (routed.length === 0) return []
  // A revision that leaves a client's network also answers for that client's errors.
  const separated = peers.filter(each => !shareNetwork(each, service))
  const working = workingService(service) ?? service
  const cutOff = clientsOf(
    tx,
    working,
    separated.filter(each => shareNetwork(each, working)),
  )
  const witnesses = [service, ...cutOff].flatMap(each =>
    isRouted(each) ? each : clientsOf(tx, each, routed),
  )
  return [...new Set(witnesses)]
}

function clientsOf(tx: ReadTx, service: Service, peers: readonly Service[]): readonly Service[] {
  // A proxy often names its upstream only in a configuration file.
  const listens = tx
    .tasksOfService(service.id)
    .some(({ status }) => status?.container?.sockets?.names.length)
  return peers.filter(each => (listens && shareNetwork(each, service)) || uses(tx, each, service))
}

/**
 * Whether another new revision is judged first by the same responses. That is the later one or,
 * within one deploy, the client. If undoing it does not help, this one has its turn.
 * @param isJudged whether responses currently count against a watched service
 */
export function hasLikelierCause(
  tx: ReadTx,
  service: Service,
  isJudged: (other: Service) => boolean,
): boolean {
  const witnessesOf = (each: Service): readonly string[] =>
    (isRouted(each) ? [each] : frontendsOf(tx, each)).map(({ id }) => id)
  const own = witnessesOf(service)
  const comesFirst = (other: Service): boolean => {
    const laterMs = (other.watch?.startedAtMs ?? 0) - (service.watch?.startedAtMs ?? 0)
    if (laterMs !== 0) return laterMs > 0
    if (isRouted(service) || isRouted(other)) return isRouted(other)
    return uses(tx, other, service) && !uses(tx, service, other)
  }
  return peersOf(tx, service)
    .filter(other => other.watch && !isPaused(other) && isJudged(other))
    .some(other => comesFirst(other) && witnessesOf(other).some(id => own.includes(id)))
}

function peersOf(tx: ReadTx, { id, owner }: Service): readonly Service[] {
  return tx.list('service').filter(each => each.owner === owner && each.id !== id)
}

function uses(tx: ReadTx, client: Service, server: Service): boolean {
  return dependenciesOf(tx, client, [server]).some(({ id }) => id === server.id)
}

function shareNetwork(a: Service, b: Service): boolean {
  const targets = new Set(a.spec?.task?.networks.map(({ target }) => target))
  return b.spec?.task?.networks.some(({ target }) => targets.has(target)) ?? false
}

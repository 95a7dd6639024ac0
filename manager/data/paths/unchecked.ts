// A node that is down cannot report its host paths, so a new directory could stand in for its data.
import { NodeState, type Service, v1 } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import { boundPaths, isVolatile, isWithin } from '../../../services/model/host-path.ts'
import { isAgentUp } from '../../../services/model/node.ts'
import { nameOf, nodeName } from '../../../services/model/object-names.ts'
import { isGlobal } from '../../../services/model/service.ts'
import { nodeMatches } from '../../../services/model/task-constraints.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { type DataMount, dataMounts } from '../mount-changes.ts'

/**
 * Call this after the nodes have been queried for the paths, and the services have been written.
 * @param changed each service's earlier version, by ID
 * @throws StatusError FailedPrecondition if a directory would be created that such a node may have
 */
export function checkNewPaths(tx: ReadTx, changed: ReadonlyMap<string, Service | undefined>): void {
  for (const [id, before] of changed) {
    const service = tx.get('service', id)
    if (!service?.spec || isGlobal(service.spec)) continue
    const known = dataMounts(before?.spec ?? null).map(({ location }) => location)
    const created = dataMounts(service.spec).find(
      each => !known.includes(each.location) && isCreated(tx, each),
    )
    if (!created) continue
    const eligible = tx.list('node').filter(node => nodeMatches(service, node))
    // The scheduler waits for nodes that are reconnecting after an election.
    const down = eligible.filter(
      node => !isAgentUp(node) && (node.status?.state ?? NodeState.UNKNOWN) !== NodeState.UNKNOWN,
    )
    if (down.length === 0 || eligible.length === 1) continue
    throw objectError(
      'FailedPrecondition',
      `service ${nameOf(service)}`,
      `no available node has path ${created.location}, and ${namesText(down.map(nodeName))} could not be checked; retry when all nodes are up or, to start empty, create the directory on the node where the service should run`,
    )
  }
}

function isCreated(tx: ReadTx, { mount, location }: DataMount): boolean {
  const [bound] = boundPaths([mount])
  if (!bound?.writes || !bound.mayCreate || bound.isOptional) return false
  if (mount.bindCreateSource || isVolatile(location)) return false
  if (tx.get('path', location)?.copies.some(({ state }) => state !== v1.PathCopy.State.MISSING))
    return false
  // A relative path belongs to the node from which it is deployed.
  return !tx
    .list('path')
    .some(
      ({ id, copies }) =>
        isWithin(location, id) && copies.some(copy => copy.projectPaths.length > 0),
    )
}

// Checks the network of a joining host against the cluster, before the host becomes a node.
import type { JoiningNetwork, Network } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { displayName, nodeName } from '../../../services/kinds/object-names.ts'
import { overlappingRoutes } from '../../allocator/subnet.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { addressPoolsOf } from '../../../services/net/subnets.ts'

/** Bounds on the work for one request and on the size of the response. */
const MAX_ROUTES = 1_000
const MAX_WARNINGS = 10

/**
 * @param formerId the node that the host is returning as, if any
 * @returns warnings about conflicts that affect only some workloads
 * @throws StatusError FailedPrecondition if a conflict prevents the node from working
 */
export function checkJoiningNetwork(
  tx: ReadTx,
  host: JoiningNetwork | null,
  formerId: string | undefined,
): readonly string[] {
  if (host === null) return []
  const routes = host.routes.slice(0, MAX_ROUTES)
  const networks = tx.list('network')
  const conflicts = (isIngress: boolean): readonly string[] =>
    networks
      .filter(({ spec }) => (spec?.ingress === true) === isIngress)
      .flatMap(network => networkConflicts(network, routes))
  const faults = [...sharedAddress(tx, host.natAddress, formerId), ...conflicts(true)]
  if (faults.length > 0 && !host.warnOnly)
    throw new StatusError(
      'FailedPrecondition',
      `${faults.join('. ')}. To continue anyway, use --skip-checks`,
    )
  return [...faults, ...conflicts(false), ...poolConflicts(tx, routes)].slice(0, MAX_WARNINGS)
}

function sharedAddress(tx: ReadTx, address: string, formerId: string | undefined): string[] {
  if (address === '') return []
  return tx
    .list('node')
    .filter(node => node.description?.dataPathAddress === address)
    .filter(node => node.id !== formerId && !isLostNode(node))
    .map(
      node =>
        `node ${nodeName(node)} already uses the address ${address}; nodes cannot share a NAT address, so give each host its own, or connect the hosts with a VPN`,
    )
}

function networkConflicts(network: Network, routes: readonly string[]): readonly string[] {
  // Only overlay networks have a VXLAN ID. Other networks may use the host's subnets on purpose.
  if (network.vni === 0) return []
  const added = network.spec?.ipam.slice(1).map(({ subnet }) => subnet) ?? []
  const effect = network.spec?.ingress
    ? `published ports cannot work on this node; remove the route, or move the network with "skein network update ${displayName(network)} --subnet CIDR"`
    : 'tasks on that network cannot run on this node; remove the route, or recreate the network'
  return [network.subnet, ...added].flatMap(subnet =>
    overlappingRoutes(subnet, routes)
      .slice(0, 1)
      .map(
        route =>
          `this host's route ${route} overlaps network ${displayName(network)} (${subnet}), so ${effect}`,
      ),
  )
}

function poolConflicts(tx: ReadTx, routes: readonly string[]): readonly string[] {
  return addressPoolsOf(tx.cluster().spec).flatMap(pool =>
    overlappingRoutes(pool, routes)
      .slice(0, 1)
      .map(
        route =>
          `this host's route ${route} overlaps the cluster's address pool ${pool}; new networks will avoid the route`,
      ),
  )
}

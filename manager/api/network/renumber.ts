// @see docs/design/network.md#renumbering-the-ingress-network
import { make } from '../../../proto/codec.ts'
import {
  type Network,
  type NetworkSpec,
  type RenumberIngressRequest,
  type RenumberIngressResponse,
  v1,
} from '../../../proto/index.ts'
import { objectError, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { isJob } from '../../../services/service/service.ts'
import { isDesired } from '../../../services/task/task.ts'
import { isPaused, isUpdating } from '../../../services/release/update.ts'
import { formatCidr, parseCidr } from '../../../services/net/ip.ts'
import { isEncrypting } from '../../../services/net/encryption.ts'
import { tasksOnNetwork } from '../../../services/net/ingress.ts'
import { subnetCapacity } from '../../../services/net/usage.ts'
import { isAllocated } from '../../allocator/allocated.ts'
import { ingressNetwork, retiringNetwork } from '../../allocator/ingress.ts'
import { allocateNetwork } from '../../allocator/networks.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { checkSubnets, normalizeNetworkSpec } from '../../workloads/admission/network.ts'
import type { ControlDeps } from '../deps.ts'
import { checkedPlanToken, type PlanFacts } from '../../../services/stack/plan-token.ts'

export async function renumberIngress(
  deps: ControlDeps,
  request: RenumberIngressRequest,
): Promise<RenumberIngressResponse> {
  const subnet = formatCidr(parseCidr(request.subnet))
  const id = newId(deps.random)
  return deps.store.update(tx => {
    const old = ingressNetwork(tx)
    if (!old?.spec?.annotations)
      throw new StatusError(
        'NotFound',
        `the cluster has no ingress network; to create one, run: skein network create --ingress --subnet ${subnet} NAME`,
      )
    const leaving = old.subnet === subnet ? retiringNetwork(tx) : old
    const facts = [subnet, leaving && restartFacts(tx, leaving)]
    const response = { planToken: checkedPlanToken(request, `network ${displayName(old)}`, facts) }
    if (old.subnet === subnet) return response
    const spec = replacementSpec(tx, old, old.spec, subnet)
    if (request.dryRun) return response
    const annotations = { ...old.spec.annotations, name: `ingress-old-${old.id.slice(0, 6)}` }
    tx.update(
      'network',
      { ...old, retiring: true, spec: { ...old.spec, annotations } },
      { spec: true },
    )
    tx.create('network', { ...make(v1.Network, { id }), spec })
    if (!allocateNetwork(tx, id))
      throw new StatusError('FailedPrecondition', tx.get('network', id)?.blockedBy ?? '')
    return response
  })
}

/** The client restarts the services on the network, except for those that are in an update. */
function restartFacts(tx: ReadTx, { id }: Network): PlanFacts {
  const tasks = tasksOnNetwork(tx.list('task'), id).filter(isDesired)
  const restarted = [...new Set(tasks.map(({ serviceId }) => serviceId))]
    .flatMap(serviceId => tx.get('service', serviceId) ?? [])
    .filter(each => each.spec && !isJob(each.spec) && !isPaused(each) && !isUpdating(each))
  return [id, restarted.map(service => service.id).toSorted()]
}

/** @throws StatusError if the ingress network cannot move to the subnet now */
function replacementSpec(tx: ReadTx, old: Network, spec: NetworkSpec, subnet: string): NetworkSpec {
  const name = displayName(old)
  const retiring = retiringNetwork(tx)
  if (retiring)
    throw objectError(
      'FailedPrecondition',
      `network ${name}`,
      `its previous subnet ${retiring.subnet} is still in use; to finish that change, run: skein network update ${name} --subnet ${old.subnet}`,
    )
  if (isEncrypting(old))
    throw objectError(
      'FailedPrecondition',
      `network ${name}`,
      'it is being encrypted; to wait for that, run: skein network encrypt',
    )
  const config = make(v1.IpamConfig, { subnet })
  // The cluster's default for encryption may have changed since the network was allocated.
  const encryption = isAllocated(old) && { encrypted: String(old.encrypted) }
  const driverOptions = { ...spec.driverOptions, ...encryption }
  const replacement = normalizeNetworkSpec({ ...spec, ipam: [config], driverOptions })
  checkSubnets(tx, [config], name, 'choose a different subnet')
  const needed = tx.list('node').length + tasksOnNetwork(tx.list('task'), old.id).length
  if (subnetCapacity(config) <= needed)
    throw objectError(
      'InvalidArgument',
      `network ${name}`,
      `subnet ${subnet} is too small for ${needed} nodes and tasks; choose a larger subnet`,
    )
  return replacement
}

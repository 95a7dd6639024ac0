// Removes from a backup whatever would make the nodes of a drill reach production.
import type { Cluster, Node, RootCa, VolumeBackup } from '../../proto/index.ts'
import { mapBackups } from '../../services/backup/destinations.ts'
import { cancelBackups } from '../data/volumes/backup/requests.ts'
import type { RestorableState } from '../cluster-backup/restore/state.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { dnsHookRunName } from '../../services/routes/dns-hook.ts'

/**
 * Modifies the tables of `state`.
 * @param rootCa a new CA, so that the two clusters reject each other's nodes and join tokens
 */
export function drillState(state: RestorableState, rootCa: RootCa, nowMs: number): RestorableState {
  const { tables } = state
  const { spec } = state.cluster
  const cluster: Cluster = {
    ...state.cluster,
    drill: true,
    rootCa,
    metricsToken: '',
    caError: '',
    floating: null,
    spec: spec && {
      ...spec,
      externalCas: [],
      proxy: spec.proxy && { ...spec.proxy, floatingAddress: '' },
    },
  }
  tables.put('cluster', cluster)
  for (const node of tables.of('node').list()) tables.put('node', withoutAddresses(node))
  const idle = (backup: VolumeBackup): VolumeBackup => ({
    ...cancelBackups(backup, nowMs),
    late: false,
  })
  for (const volume of tables.of('volume').list()) tables.put('volume', mapBackups(volume, idle))
  stopWorkloads(state)
  return { ...state, cluster }
}

/** Without an address, a node is neither probed, nor scraped, nor a peer of an overlay network. */
function withoutAddresses(node: Node): Node {
  const { description, status } = node
  const none = { dataPathAddress: '', apiAddress: '', metricsAddress: '' }
  return {
    ...node,
    description: description && { ...description, ...none },
    status: status && { ...status, address: '' },
  }
}

/**
 * Workloads have production's credentials, so only a user may start one. Standalone containers and
 * one-off commands cannot be held, and are removed. So is the run of the DNS hook, which would
 * otherwise resume with its stack.
 */
function stopWorkloads({ tables, cluster }: RestorableState): void {
  const hookRun = dnsHookRunName(cluster.spec?.proxy?.acme?.dnsHook ?? '')
  const services = tables.of('service')
  for (const service of services.list()) {
    const isHookRun = service.rollout?.hookOf && nameOf(service) === hookRun
    if (service.oneOff || isHookRun) services.remove(service.id)
    else tables.put('service', { ...service, stopped: true })
  }
  for (const { id } of tables.of('container').list()) tables.of('container').remove(id)
  // A pending task could be scheduled before the orchestrator has stopped it.
  for (const { id, nodeId, serviceId } of tables.of('task').list())
    if (nodeId === '' || !services.get(serviceId)) tables.of('task').remove(id)
}

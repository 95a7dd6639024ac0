import type { ServiceSpec, Task } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import { isDesired } from '../../../services/task/task.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, passesAll, rejecting } from './filter.ts'
import { nodeFilters } from './node-filters.ts'

/**
 * A task prefers the node that has the data of a service that joins its namespaces. If an update is
 * about to free its host port there, it waits, because the joining task could not follow it.
 */
export function joinerDataFilter(task: Task, view: ClusterView): Filter | undefined {
  const ports = task.slot === 1 ? boundPorts(task) : []
  const [joiner] = ports.length > 0 ? view.links.joinersOf(task.serviceName) : []
  if (!joiner) return undefined
  const [nodeId = ''] = mountedVolumes(joiner.model).flatMap(mounted =>
    mounted.isRequired ? view.volumes.home(joiner.model, mounted).nodeIds : [],
  )
  const home = view.nodes.get(nodeId)
  if (!home || !passesAll(nodeFilters(task), home)) return undefined
  const holders = ports
    .flatMap(port => [...(home.holdersOfPort(port)?.keys() ?? [])])
    .flatMap(id => view.task(id) ?? [])
    .filter(({ serviceId }) => serviceId !== task.serviceId)
  const isLeaving = (holder: Task): boolean => {
    const service = view.serviceOf(holder)
    if (!isDesired(holder) || service?.retiring) return true
    const kept = service?.spec && boundPorts({ ...holder, endpoint: endpointOf(service.spec) })
    return kept ? !kept.some(port => ports.includes(port)) : false
  }
  if (holders.length === 0 || !holders.every(isLeaving)) return undefined
  const reason = `${joiner.name} joins the task's namespaces, and has its data on ${home.hostname}`
  return rejecting('joiner-data', reason, [nodeId])
}

function endpointOf({ endpoint }: ServiceSpec): Task['endpoint'] {
  return { spec: endpoint, ports: [], virtualIps: [], formerPorts: [] }
}

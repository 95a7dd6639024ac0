import type { Task } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { commonDatabaseMount, NO_RECORDS } from '../../../services/data/databases.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import {
  addressFor,
  ipv6AddressFor,
  hasStaticAddresses,
} from '../../../services/template/expand.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { holderOf } from '../../allocator/held-addresses.ts'
import { mountsData } from '../../data/marks/sites.ts'
import type { ClusterView } from '../cluster-view.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import { databaseReplicaFilter } from './database-replicas.ts'
import { exclusiveVolumeFilter, unfencedWriterFilter } from './exclusive-volumes.ts'
import { type Filter, rejecting } from './filter.ts'
import { hasHostPaths, hostPathFilter } from './host-paths.ts'
import { joinedServiceFilter, joinsService } from './joined-service.ts'
import { joinerDataFilter } from './joiner-data.ts'
import { missingDataFilter } from './missing-data.ts'
import { networkInputs, type NetworksById, networks, subnetInputs } from './networks.ts'
import { resourceInputs, resources } from './resources.ts'
import { volumeFilter } from './volumes.ts'
import { inheritsVolumes } from '../../../services/data/kept-volumes.ts'
import { boundPortProblem } from '../../../services/net/reserved-ports.ts'
import { localDataFilter } from './local-data.ts'
import { drillFilter, drillInputs } from './drill.ts'
import { mountsRemoteVolume } from '../../data/unfenced.ts'
import { restoredCopyFilter, restoredWriterFilter } from './restored-copy.ts'

// Filters that depend on a node's remaining capacity. Their results change whenever a task is added
// or removed.

/** A filter type, together with the task fields that it depends on. */
type Kind = {
  /**
   * Creates the filter for a task, or returns undefined if the filter does not apply to that task.
   */
  readonly create: (task: Task, view: ClusterView, addresses?: Addresses) => Filter | undefined
} & (
  | {
      /**
       * Returns the task's inputs to the filter. Tasks with equal inputs can run on the same nodes.
       * All tasks of a service version have the same inputs.
       */
      readonly inputs: (task: Task) => string
      /**
       * Returns the filter inputs that may differ between tasks of the same service version. By
       * default, there are none.
       */
      readonly ownInputs?: (task: Task, networks: NetworksById) => string
    }
  /** Whether the filter may reject a node for a reason that is specific to this task. */
  | { readonly isAlone: (task: Task) => boolean }
)

/** The capacity filters, in evaluation order. */
const KINDS: readonly Kind[] = [
  { create: resources, inputs: resourceInputs },
  { create: drillFilter, inputs: drillInputs },
  { create: joinedServiceFilter, isAlone: joinsService },
  { create: hostPorts, inputs: hostPortInputs },
  { create: maxReplicas, inputs: maxReplicasInputs },
  { create: fixedAddress, isAlone: task => task.spec?.networks.some(hasStaticAddresses) ?? false },
  { create: volumeFilter, isAlone: task => mountedVolumes(task).length > 0 },
  { create: hostPathFilter, isAlone: hasHostPaths },
  // The two rows above cover all data that has records.
  {
    create: databaseReplicaFilter,
    isAlone: task => commonDatabaseMount(task.spec, NO_RECORDS) !== undefined,
  },
  { create: missingDataFilter, isAlone: mountsData },
  { create: restoredCopyFilter, isAlone: mountsData },
  { create: exclusiveVolumeFilter, isAlone: hasExclusiveVolume },
  { create: unfencedWriterFilter, isAlone: mountsRemoteVolume },
  { create: restoredWriterFilter, isAlone: mountsRemoteVolume },
  {
    create: (task, view) => localDataFilter(task, view, maxReplicas(task)),
    // The rows above cover tasks with named volumes or host paths.
    isAlone: inheritsVolumes,
  },
  // ClusterView.differsFromShape() sets these tasks apart.
  { create: (task, view) => view.trials.filter(task), inputs: () => '' },
  { create: joinerDataFilter, inputs: () => '' },
  { create: (task, view) => view.draining.filter(task), inputs: () => '' },
  { create: (task, view) => view.outputs.filter(task), inputs: () => '' },
  { create: networks, inputs: networkInputs, ownInputs: subnetInputs },
]
const INPUTS = KINDS.flatMap(kind => ('inputs' in kind ? kind.inputs : []))
const OWN_INPUTS = KINDS.flatMap(kind => ('inputs' in kind ? (kind.ownInputs ?? []) : []))
const ALONE = KINDS.flatMap(kind => ('isAlone' in kind ? kind.isAlone : []))

/** Returns the capacity filters that apply to the task, in evaluation order. */
export function capacityFilters(
  task: Task,
  view: ClusterView,
  addresses?: Addresses,
): readonly Filter[] {
  const filters: Filter[] = []
  for (const { create } of KINDS) {
    const filter = create(task, view, addresses)
    if (filter) filters.push(filter)
  }
  return filters
}

/**
 * Returns the combined inputs of all capacity filters, for a task that can be placed as part of a
 * group.
 */
export function capacityInputs(task: Task, known: NetworksById): string {
  let inputs = ''
  for (const read of INPUTS) inputs += `${read(task)}|`
  return inputs + ownInputs(task, known)
}

/** Returns the inputs that may differ between tasks of the same service version. */
export function ownInputs(task: Task, known: NetworksById): string {
  let inputs = ''
  for (const read of OWN_INPUTS) inputs += read(task, known)
  return inputs
}

/** Whether the task has requirements that other tasks of its service do not share. */
export function hasOwnRequirements(task: Task): boolean {
  for (const isAlone of ALONE) if (isAlone(task)) return true
  return false
}

/**
 * Checks that the host ports that the engine must bind are free. A port remains in use until its
 * task is observed to have stopped.
 */
function hostPorts(task: Task): Filter | undefined {
  const wanted = boundPorts(task)
  if (wanted.length === 0) return undefined
  return {
    name: 'host-port',
    check(info) {
      // The reason is stored in the task, so it must not name a service of another stack.
      for (const key of wanted)
        for (const service of info.holdersOfPort(key)?.values() ?? [])
          return `port ${key} is already in use by a task of ${service === task.serviceName ? service : 'another service'}`
      return boundPortProblem(task, info.node)
    },
    explain: count => `host-mode port already in use on ${pluralize(count, 'node')}`,
  }
}

function hostPortInputs(task: Task): string {
  const keys = boundPorts(task).join()
  return keys && `${keys} ${task.endpoint?.ports.map(({ hostIp }) => hostIp).join() ?? ''}`
}

/** Enforces the limit on replicas per node. Tasks that have been told to stop are not counted. */
export function maxReplicas(task: Task): Filter | undefined {
  const limit = task.spec?.placement?.maxReplicasPerNode ?? 0
  if (limit === 0) return undefined
  return {
    name: 'max-replicas',
    check(info) {
      const own = task.nodeId === info.node.id ? 1 : 0
      const count = info.activeOf(task.serviceId) - own
      return count < limit
        ? undefined
        : `node already has ${count} of the service's tasks (limit: ${pluralize(limit, 'task')} per node)`
    },
    explain: () => 'max replicas per node limit exceed',
  }
}

function maxReplicasInputs({ spec, serviceId }: Task): string {
  const limit = spec?.placement?.maxReplicasPerNode ?? 0
  return limit === 0 ? '' : `${limit} ${serviceId}`
}

/** A static address belongs to one slot. No other active task on any node may use it. */
function fixedAddress(task: Task, view: ClusterView): Filter | undefined {
  const attachments = task.spec?.networks ?? []
  if (attachments.length === 0) return undefined
  const fixed = attachments.filter(wanted => {
    try {
      const slot = task.slot === 0 ? 1 : task.slot
      return (addressFor(wanted, slot) ?? ipv6AddressFor(wanted, slot)) !== undefined
    } catch {
      return false
    }
  })
  if (fixed.length === 0) return undefined
  const { group } = holderOf(task)
  const held = task.networks.flatMap(({ networkId, address, ipv6Address }) =>
    [address, ipv6Address].flatMap(each => {
      const holder = each === '' ? undefined : view.addressHolder(networkId, each, group)
      return holder === undefined ? [] : [`address ${each} is in use by ${holder}`]
    }),
  )[0]
  if (held === undefined) return undefined
  return rejecting('static-address', held)
}

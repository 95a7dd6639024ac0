import { byId, chunks } from '../../../runtime/collections.ts'
import {
  type Network,
  type Node,
  NodeAvailability,
  NodeRole,
  NodeState,
  type Problem,
  type Service,
  type Task,
  TaskState,
  UpdateState,
  type Volume,
} from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { protocolName, publishModeName } from '../../../services/format/ports.ts'
import { type BrokenPath, brokenPaths } from '../../../services/net/broken-paths.ts'
import { isCrashLooping } from '../../../services/task/crash.ts'
import { displayName, nodeName, specName } from '../../../services/kinds/object-names.ts'
import { isJob, modeName } from '../../../services/service/service.ts'
import {
  holdsResources,
  isTerminal,
  isDesired,
  observedState,
  stateName,
  taskName,
} from '../../../services/task/task.ts'
import { availabilityName, NODE_STATES, UPDATE_STATES } from '../../../services/kinds/enum-names.ts'
import { type NetworkAddressUsage, UsedAddresses } from '../../../services/net/usage.ts'
import { genericAmount } from '../../../services/resource/generic.ts'
import { heldBy } from '../../../services/resource/demand.ts'
import { addResources, NO_RESOURCES } from '../../../services/resource/resource.ts'
import { GaugeText } from '../../../manager/metrics/gauge-text.ts'
import type { ReadTx, Store } from '../../../manager/state/store/types.ts'
import { checkpointSeries } from './checkpoint-gauges.ts'
import { problemSeries } from './problem-gauges.ts'
import { certificateSeries, certificatesInUse, proxySeries } from './proxy-gauges.ts'
import { countReplicas, type NodesById } from '../../../services/status/replicas.ts'
import { backupsOf, destinationName, lastSuccessMs } from '../../../services/backup/destinations.ts'

// Exposes the cluster state as gauges, read from the store on each scrape. Any manager can serve
// them, because the process holds no metric state.

const AVAILABILITIES = [NodeAvailability.ACTIVE, NodeAvailability.PAUSE, NodeAvailability.DRAIN]

/**
 * Number of objects read in one store read transaction. Chosen so that each transaction takes less
 * than a millisecond.
 */
const VIEWED = 10

/**
 * Returns the cluster state in the Prometheus text format, as encoded chunks. The store is read in
 * batches, so later chunks may reflect newer changes.
 */
export async function clusterMetricsText(
  store: Store,
  clock: Clock,
  problems: readonly Problem[] = [],
): Promise<readonly Uint8Array[]> {
  const text = new GaugeText()
  await collectClusterMetrics(text, store, clock)
  problemSeries(text, problems)
  return text.write(clock)
}

export async function collectClusterMetrics(
  text: GaugeText,
  store: Store,
  clock: Clock,
): Promise<void> {
  const set = text.of({})
  const pace = new TimeSlicer(clock)
  const each = async <T>(
    list: readonly T[],
    read: (item: T, tx: ReadTx) => void,
  ): Promise<void> => {
    for (const part of chunks(list, VIEWED)) {
      store.view(tx => {
        for (const item of part) read(item, tx)
      })
      if (pace.isDue()) await pace.pause()
    }
  }
  const { cluster, version, nodes, services, networks, volumes, tasks } = store.view(tx => ({
    cluster: tx.list('cluster')[0],
    version: tx.version,
    nodes: tx.list('node'),
    services: tx.list('service'),
    networks: tx.list('network'),
    volumes: tx.list('volume'),
    tasks: tx.list('task'),
  }))
  if (cluster) {
    const autolock = String(cluster.spec?.autolock ?? false)
    set('skein_cluster_info', 'Cluster information, always 1', 1, {
      cluster_id: cluster.id,
      autolock,
    })
  }
  if (cluster?.backup) {
    const { late, succeededAtMs } = cluster.backup
    set(
      'skein_cluster_backup_late',
      '1 if the backup of the cluster state is overdue',
      Number(late),
    )
    set(
      'skein_cluster_backup_timestamp_seconds',
      'Time of the latest successful backup of the cluster state, or 0 if there is none',
      succeededAtMs / 1_000,
    )
  }
  set('skein_cluster_state_index', 'Raft index at which these metrics were read', version)
  const nodesById = byId(nodes)
  const taken = new UsedAddresses(networks)
  const paths = brokenPaths(nodes)
  await each(nodes, (node, tx) => nodeSeries(text, node, tx.tasksOnNode(node.id), paths))
  await each(services, (service, tx) => {
    // Each one-off command has a new name, and its failure must not raise an alert.
    if (!service.oneOff) serviceSeries(text, service, tx.tasksOfService(service.id), nodesById)
    taken.byService(service)
  })
  const hostnames = new Map(nodes.map(node => [node.id, nodeName(node)]))
  await each(tasks, task => {
    if (!task.oneOffSource) taskSeries(text, task, hostnames)
    taken.byTask(task)
  })
  const uses = taken.uses()
  await each(networks, network => networkSeries(text, network, uses.get(network.id)))
  await each(volumes, volume => volumeSeries(text, volume))
  await each(
    store.view(tx => tx.list('stack')),
    stack => checkpointSeries(text, stack),
  )
  await each(store.view(certificatesInUse), entry => certificateSeries(text, ...entry))
  store.view(tx => proxySeries(text, tx))
}

/** Writes the time series for a volume. Only volumes that have backups produce time series. */
function volumeSeries(text: GaugeText, volume: Volume): void {
  const { spec, backup, failover, failoverObstacle, lastFailover, lastMove } = volume
  if (!backup) return
  const set = text.of({ volume: specName(spec) })
  set(
    'skein_volume_backup_late',
    '1 if a scheduled backup of the volume is overdue',
    Number(backupsOf(volume).some(({ late }) => late)),
  )
  set(
    'skein_volume_backup_timestamp_seconds',
    'Time of the latest successful backup of the volume, or 0 if there is none',
    lastSuccessMs(volume) / 1_000,
  )
  for (const each of backupsOf(volume)) {
    const setOwn = text.of({ volume: specName(spec), destination: destinationName(volume, each) })
    setOwn(
      'skein_volume_destination_late',
      '1 if a scheduled backup of the volume to this destination is overdue',
      Number(each.late),
    )
    setOwn(
      'skein_volume_destination_timestamp_seconds',
      'Time of the latest successful backup of the volume to this destination, or 0 if there is none',
      each.succeededAtMs / 1_000,
    )
  }
  if (failover)
    set(
      'skein_volume_failover_blocked',
      "1 if the volume's node is down and the volume cannot fail over",
      Number(failoverObstacle !== ''),
    )
  if (failover && volume.failoverProblem !== undefined)
    set(
      'skein_volume_failover_ready',
      "1 if the volume's failover policy could be carried out if its node were lost now",
      Number(volume.failoverProblem === ''),
    )
  if (lastFailover && lastMove?.id === lastFailover.moveId && lastMove.error === '')
    set(
      'skein_volume_failover_lost_seconds',
      'Age of the restored backup at the time the node failed; reported until the volume moves again',
      lastFailover.lostMs / 1_000,
    )
}

function nodeSeries(
  text: GaugeText,
  node: Node,
  tasks: readonly Task[],
  paths: readonly BrokenPath[],
): void {
  const set = text.of({ node: nodeName(node) })
  const state = node.status?.state ?? NodeState.UNKNOWN
  set('skein_node_info', 'Node information, always 1', 1, {
    node_id: node.id,
    role: node.role === NodeRole.MANAGER ? 'manager' : 'worker',
    address: node.status?.address ?? '',
    engine_version: node.description?.engine?.version ?? '',
    version: node.description?.skeinVersion ?? '',
    os: node.description?.platform?.os ?? '',
    arch: node.description?.platform?.architecture ?? '',
  })
  for (const [value, status] of Object.entries(NODE_STATES))
    set(
      'skein_node_status',
      "1 for the node's current status, 0 for the others",
      Number(Number(value) === state),
      {
        status,
      },
    )
  const availability = node.spec?.availability ?? NodeAvailability.ACTIVE
  for (const each of AVAILABILITIES)
    set(
      'skein_node_availability',
      "1 for the node's current availability, 0 for the others",
      Number(each === availability),
      { availability: availabilityName(each) },
    )
  set(
    'skein_node_status_since_timestamp_seconds',
    "Time of the node's last status change",
    (node.status?.sinceMs ?? 0) / 1_000,
  )
  set(
    'skein_node_disk_pressure',
    '1 if the node accepts no new tasks because its disk is nearly full, otherwise 0',
    node.description?.diskPressure ? 1 : 0,
  )
  set(
    'skein_node_broken_paths',
    'Number of paths on which other nodes cannot reach this node over the overlay networks',
    paths.reduce((sum, { from, to }) => sum + (to.id === node.id ? from.length : 0), 0),
  )
  const has = node.description?.resources ?? NO_RESOURCES
  const reserved = tasks
    .filter(holdsResources)
    .reduce((sum, task) => addResources(sum, heldBy(task)), NO_RESOURCES)
  set('skein_node_capacity_cpu_cores', 'Schedulable cores', has.nanoCpus / 1e9)
  set('skein_node_reserved_cpu_cores', 'Cores reserved by tasks', reserved.nanoCpus / 1e9)
  set('skein_node_capacity_memory_bytes', 'Schedulable memory', has.memoryBytes)
  set('skein_node_reserved_memory_bytes', 'Memory reserved by tasks', reserved.memoryBytes)
  for (const [kind, resources] of Object.entries({ capacity: has, reserved }))
    for (const generic of resources.generic)
      set(
        'skein_node_generic_resources',
        'Amount of a generic resource on the node; the kind label is capacity or reserved',
        genericAmount(generic),
        { resource: generic.kind, kind },
      )
  for (const [word, count] of countByState(tasks))
    set('skein_node_tasks', 'Tasks on the node', count, { state: word })
}

function serviceSeries(
  text: GaugeText,
  service: Service,
  tasks: readonly Task[],
  nodes: NodesById,
): void {
  const spec = service.spec
  if (!spec) return
  const set = text.of({ service: specName(spec) || service.id })
  const replicas = countReplicas(service, tasks, nodes)
  const updated = tasks.filter(task => task.specVersion === (service.meta?.specVersion ?? 0))
  // A job that has finished or is not due yet must not appear to be missing replicas.
  const wanted = isJob(spec) ? replicas.active : replicas.desired
  set('skein_service_info', 'Service information, always 1', 1, {
    service_id: service.id,
    stack: spec.annotations?.labels[STACK_LABEL] ?? '',
    mode: modeName(spec),
    image: spec.task?.container?.image ?? '',
  })
  set('skein_service_replicas_desired', 'Desired number of tasks', wanted)
  set('skein_service_replicas_running', 'Tasks running and healthy', replicas.running)
  set('skein_service_tasks_running', 'Tasks running and healthy', replicas.running)
  set(
    'skein_service_replicas_updated',
    'Running tasks that use the latest service spec',
    countReplicas(service, updated, nodes).running,
  )
  set(
    'skein_service_tasks_crash_looping',
    'Tasks waiting to restart after two or more consecutive failures',
    tasks.filter(isCrashLooping).length,
  )
  const pending = new Map<string, number>()
  for (const task of tasks) {
    if (!isDesired(task) || observedState(task) >= TaskState.ASSIGNED) continue
    const reason = task.explanation?.rootCause || 'new'
    pending.set(reason, (pending.get(reason) ?? 0) + 1)
  }
  for (const [reason, count] of pending)
    set(
      'skein_service_pending_tasks',
      'Unscheduled tasks, by the filter that rejected the most nodes; the reason is new if the scheduler has not evaluated the task yet',
      count,
      { reason },
    )
  if (isJob(spec)) {
    set(
      'skein_service_job_completions',
      'Completed tasks in the current job run',
      replicas.completed,
    )
    set('skein_service_job_desired', 'Desired number of completions', replicas.completions)
  }
  for (const [word, count] of countByState(tasks))
    set('skein_service_tasks', 'Tasks by state', count, { state: word })
  const state = service.updateStatus?.state ?? UpdateState.UPDATE_NONE
  for (const [value, word] of Object.entries(UPDATE_STATES))
    set(
      'skein_service_update_state',
      "1 for the service's current update state, 0 for the others",
      Number(Number(value) === state),
      {
        state: word || 'none',
      },
    )
  set(
    'skein_service_update_started_timestamp_seconds',
    'Start time of the latest update',
    (service.updateStatus?.startedAtMs ?? 0) / 1_000,
  )
  const limits = spec.task?.resources?.limits
  set('skein_service_limit_memory_bytes', 'Memory limit per task', limits?.memoryBytes ?? 0)
  set('skein_service_limit_cpu_cores', 'CPU limit per task', (limits?.nanoCpus ?? 0) / 1e9)
  for (const port of service.endpoint?.ports ?? [])
    set('skein_service_published_port_info', 'Published ports, always 1', 1, {
      protocol: protocolName(port.protocol),
      published_port: String(port.published),
      target_port: String(port.target),
      mode: publishModeName(port.mode),
    })
}

/**
 * Counts tasks by state. States with no tasks are included as zero, so that no time series becomes
 * stale.
 */
function countByState(tasks: readonly Task[]): ReadonlyMap<string, number> {
  const counts = new Map(
    Object.values(TaskState)
      .filter(state => typeof state === 'number' && state !== TaskState.REMOVE)
      .map(state => [stateName(state as TaskState), 0]),
  )
  for (const task of tasks) {
    const word = stateName(observedState(task))
    counts.set(word, (counts.get(word) ?? 0) + 1)
  }
  return counts
}

function networkSeries(
  text: GaugeText,
  network: Network,
  use: NetworkAddressUsage | undefined,
): void {
  const set = text.of({ network: displayName(network) })
  set('skein_network_info', 'Overlay network information, always 1', 1, {
    driver: network.spec?.driver || 'overlay',
    ingress: String(network.spec?.ingress ?? false),
    attachable: String(network.spec?.attachable ?? false),
    encrypted: String(network.encrypted || (network.spec?.encrypted ?? false)),
  })
  if (use === undefined) return
  set('skein_network_addresses_capacity', 'Usable addresses', use.capacity)
  set('skein_network_addresses_used', 'Addresses in use', use.used)
}

function taskSeries(text: GaugeText, task: Task, hostnames: ReadonlyMap<string, string>): void {
  if (isTerminal(observedState(task)) || task.nodeId === '') return
  const set = text.of({
    service: task.serviceName,
    task: taskName(task),
    task_id: task.id,
    slot: String(task.slot),
    node: hostnames.get(task.nodeId) ?? task.nodeId,
  })
  set('skein_task_info', 'Information about each active task, always 1', 1)
}

import { type Node, type Port, type Task, TaskState } from '../../../proto/index.ts'
import { humanDuration } from '../../format/duration.ts'
import { nodeName } from '../../kinds/object-names.ts'
import { containerName, isStandalone, isTerminal, observedState } from '../../task/task.ts'
import { protocolName } from '../../format/ports.ts'
import { type ContainerLabels, labelsOfTask, shownLabels } from './labels.ts'
import {
  requestedEndpoint,
  containerEndpoints,
  isHidden,
  type ContainerNetworkLookup,
} from './networks.ts'
import type { DockerFilters } from '../filters.ts'
import { type Json, omitEmpty } from '../json.ts'

export const CONTAINER_FILTERS = [
  'ancestor',
  'before',
  'exited',
  'expose',
  'health',
  'id',
  'is-task',
  'label',
  'name',
  'network',
  'node',
  'publish',
  'since',
  'status',
  'volume',
] as const

/** The state reported for a standalone container whose node is unreachable. */
const LOST = 'dead'

const stateOf = (task: Task): string => {
  if (isStandalone(task)) return LOST
  const state = observedState(task)
  if (state === TaskState.RUNNING) return 'running'
  return isTerminal(state) ? 'exited' : 'created'
}

const nameOf = (task: Task): string => (isStandalone(task) ? task.serviceName : containerName(task))

/** The cluster's information about the containers that engines list. */
export interface ContainerListContext {
  readonly tasks: ReadonlyMap<string, Task>
  readonly networks: ContainerNetworkLookup
}

/**
 * Extends a row of an engine's container list with node-qualified names, Swarm's labels and the
 * cluster's networks. For a standalone container, it also adds the ports that are published on all
 * nodes.
 */
export function namedRow(row: Json, node: Node, { tasks, networks }: ContainerListContext): Json {
  const names = (row['Names'] as readonly string[] | null | undefined) ?? []
  const labels = (row['Labels'] ?? {}) as ContainerLabels
  const task = tasks.get(labels['io.skein.task.id'] ?? '')
  const published = task && isStandalone(task) ? portRows(task.endpoint?.ports ?? [], node) : []
  const hasPorts = row['State'] === 'running' || row['State'] === 'paused'
  const settings = (row['NetworkSettings'] ?? {}) as Json
  const endpoints = containerEndpoints(settings['Networks'], task, networks)
  return {
    ...row,
    ...(published.length > 0 && hasPorts && { Ports: withPublished(row['Ports'], published) }),
    Names: [...names, ...names.map(name => `/${nodeName(node)}${name}`)],
    Labels: shownLabels(labels),
    HostConfig: modeOf(row, task, networks),
    NetworkSettings: {
      ...settings,
      Networks: Object.fromEntries(endpoints.map(each => [each.name, requestedEndpoint(each)])),
    },
    Mounts: userMounts(row['Mounts'], task),
  }
}

/**
 * Adds the published ports. The engine lists these ports only as exposed, because they are
 * published by the cluster rather than by the engine.
 */
function withPublished(exposed: unknown, published: readonly Json[]): readonly Json[] {
  const keyOf = ({ PrivatePort: port, Type: type }: Json): string =>
    `${Number(port)}/${String(type)}`
  const keys = new Set(published.map(keyOf))
  return [
    ...published,
    ...((exposed ?? []) as readonly Json[]).filter(port => !keys.has(keyOf(port))),
  ]
}

/**
 * Sets `NetworkMode` to the first network that the user specified, which may have a different name
 * in the engine.
 */
function modeOf(
  { HostConfig: host }: Json,
  task: Task | undefined,
  networks: ContainerNetworkLookup,
): unknown {
  const first = task?.spec?.networks.find(({ target }) => !isHidden(networks.get(target)))
  if (!first || !task || !isStandalone(task)) return host
  const name = networks.get(first.target)?.spec?.annotations?.name
  return name === undefined ? host : { ...(host as Json), NetworkMode: name }
}

/**
 * Omits the files that the agent mounts into a container. They are recognized by the task ID in
 * their directory path.
 */
export function userMounts(mounts: unknown, task: Task | undefined): unknown {
  if (!Array.isArray(mounts) || !task) return mounts
  return (mounts as readonly Json[]).filter(
    ({ Type: type, Source: source }) => type !== 'bind' || !String(source).includes(`/${task.id}/`),
  )
}

/** Whether a task has a container that `docker ps` shows. */
export function isListed(task: Task, filters: DockerFilters, all: boolean): boolean {
  const id = task.status?.container?.containerId ?? ''
  if (id === '') return false
  const state = stateOf(task)
  const name = nameOf(task)
  return (
    // Containers on unreachable nodes are listed even if the `all` parameter is not set.
    (all || filters.has('status') || state === 'running' || state === LOST) &&
    filters.prefix('id', id) &&
    filters.any('name', value => name.includes(value.replace(/^\^?\/?|\$$/g, ''))) &&
    filters.labels('label', labelsOfTask(task)) &&
    filters.exact('status', state) &&
    !['ancestor', 'exited', 'expose', 'health', 'network', 'publish', 'volume'].some(key =>
      filters.has(key),
    )
  )
}

const portRow = (port: Port): Json => ({
  ...omitEmpty({ IP: port.hostIp, PublicPort: port.published }),
  PrivatePort: port.target,
  Type: protocolName(port.protocol),
})

const portRows = (ports: readonly Port[], node: Node): readonly Json[] =>
  ports.flatMap(port => hostIpsOf(port, node).map(hostIp => portRow({ ...port, hostIp })))

/** The host addresses of a published port, as Docker Engine lists them. */
export function hostIpsOf({ hostIp }: Port, { description }: Node): readonly string[] {
  if (hostIp !== '') return [hostIp]
  return description?.ipv6 ? ['0.0.0.0', '::'] : ['0.0.0.0']
}

/**
 * Builds a `docker ps` row for a container on an unreachable node, using the last state that the
 * managers received. As in classic Swarm, one of its names is prefixed with the node name.
 */
export function containerRow(
  task: Task,
  { nodeName, nowMs }: { readonly nodeName: string; readonly nowMs: number },
): Json {
  const { spec, status } = task
  const container = spec?.container
  const name = nameOf(task)
  const sinceMs = status?.appliedAtMs || (status?.observedAtMs ?? 0)
  const ago = humanDuration(Math.max(0, nowMs - sinceMs))
  const state = stateOf(task)
  const code = status?.container?.exitCode ?? 0
  return {
    Id: status?.container?.containerId ?? '',
    Names: [`/${name}`, ...(nodeName === '' ? [] : [`/${nodeName}/${name}`])],
    Image: container?.image ?? '',
    ImageID: '',
    Command: [...(container?.command ?? []), ...(container?.args ?? [])].join(' '),
    Created: Math.floor((task.meta?.createdAtMs ?? 0) / 1_000),
    Ports: (status?.ports ?? []).map(portRow),
    Labels: labelsOfTask(task),
    State: state,
    Status:
      state === LOST
        ? `Lost: node ${nodeName} is not responding`
        : state === 'running'
          ? `Up ${ago}`
          : state === 'exited'
            ? `Exited (${code}) ${ago} ago`
            : 'Created',
    HostConfig: { NetworkMode: container?.networkMode || 'default' },
    NetworkSettings: { Networks: {} },
    Mounts: [],
  }
}

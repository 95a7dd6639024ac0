// Implements `docker ps`. Merges the rows from every engine, and uses the managers' last known
// state for unresponsive nodes.
import type { Node, Task } from '../../../../proto/index.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { asObject } from '../../../../runtime/json.ts'
import { filterInSlices, mapInSlices } from '../../../../runtime/pace.ts'
import {
  CONTAINER_FILTERS,
  type ContainerListContext,
  containerRow,
  isListed,
  namedRow,
} from '../../../../services/docker/containers/row.ts'
import {
  engineFilterValues,
  matchesSwarmLabels,
} from '../../../../services/docker/containers/labels.ts'
import { removedNode } from '../../../../services/docker/containers/lost.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { type DockerFilters, portsOf } from '../../../../services/docker/filters.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { isStandalone, isDesired } from '../../../../services/task/task.ts'
import { type HttpResponse, okList } from '../../http/response.ts'
import {
  type NodeResponse,
  requestAllNodes,
  requestNode,
  unresponsiveHeader,
  withoutErrors,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { withShownIds } from '../images/ids.ts'
import { locateManagedContainer, locateContainer } from './owner.ts'

/**
 * Filters that Skein applies itself instead of passing them to the engines. An engine has no
 * information about nodes, containers on other nodes, or the cluster's network names and ports.
 */
const OWN_FILTERS = new Set(['before', 'expose', 'is-task', 'network', 'node', 'publish', 'since'])

/** A container list entry in the engine's format. */
interface Row extends Json {
  readonly Id: string
  readonly Created: number
  readonly Labels: Readonly<Record<string, string>> | null
}

interface PortRow {
  readonly PrivatePort: number
  readonly PublicPort?: number
  readonly Type: string
}

export async function listContainers(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const { control, clock } = backend
  const filters = call.filters(CONTAINER_FILTERS)
  const limit = Number(call.text('limit')) || 0
  const isAll = call.flag('all') || limit > 0
  const query = new URLSearchParams({
    ...(isAll && { all: '1' }),
    ...(call.flag('size') && { size: '1' }),
    filters: JSON.stringify(enginesFilters(filters)),
  })
  const [all, { tasks }, { networks }, span] = await Promise.all([
    requestAllNodes(backend, call, `/containers/json?${query.toString()}`),
    control.listTasks({}),
    control.listNetworks({}),
    spanOf(backend, call, filters),
  ])
  const { responses, silent } = withoutErrors(all)
  const listed = responses.filter(({ node }) => isOf(node, filters))
  const shown = await withShownIds(backend, call, listed, ['ImageID', 'Image'])
  const present = await namedRows(clock, shown, span, {
    tasks: new Map(tasks.map(task => [task.id, task])),
    networks: new Map(networks.map(network => [network.id, network])),
  })
  const lost = new Map(silent.map(({ node }) => [node.id, node]))
  const respondedNodeIds = new Set(responses.map(({ node }) => node.id))
  const lastKnown = await mapInSlices(clock, tasks, task => {
    // A container whose node was removed may be waiting to be scheduled on another node that meets
    // its constraints.
    const isLeft = isStandalone(task) && isDesired(task) && !respondedNodeIds.has(task.nodeId)
    const node = lost.get(task.nodeId) ?? (isLeft ? removedNode(task.nodeId) : undefined)
    if (!node || !isOf(node, filters) || !isListed(task, filters, isAll)) return []
    if (!span(task.meta?.createdAtMs ?? 0)) return []
    return [containerRow(task, { nodeName: nodeName(node), nowMs: clock.now() }) as Row]
  })
  const rows = await filterInSlices(
    clock,
    [...present, ...lastKnown.flat()],
    row =>
      matchesSwarmLabels(filters, row.Labels ?? {}) &&
      isTask(row, filters) &&
      isOnNetwork(row, filters) &&
      hasPorts(row, filters),
  )
  const newestFirst = rows.toSorted((a, b) => b.Created - a.Created)
  return {
    ...okList(limit > 0 ? newestFirst.slice(0, limit) : newestFirst),
    headers: unresponsiveHeader(silent),
  }
}

function namedRows(
  clock: Clock,
  responses: readonly NodeResponse[],
  span: Span,
  cluster: ContainerListContext,
): Promise<readonly Row[]> {
  const replacements = replacementTasks([...cluster.tasks.values()])
  const isShown = ({ Labels: labels, Created }: Row): boolean => {
    const id = labels?.['io.skein.task.id'] ?? ''
    return (
      !replacements.has(id) && span(cluster.tasks.get(id)?.meta?.createdAtMs ?? Created * 1_000)
    )
  }
  const rows = responses.flatMap(({ node, json }) =>
    (json as Row[]).filter(isShown).map(row => ({ node, row })),
  )
  return mapInSlices(clock, rows, ({ node, row }) => namedRow(row, node, cluster) as Row)
}

/**
 * Returns the IDs of the replacement tasks that were prepared for standalone containers whose
 * volumes are being moved. These tasks are hidden so that the user sees each container name only
 * once.
 */
function replacementTasks(tasks: readonly Task[]): ReadonlySet<string> {
  const prepared = tasks.filter(task => isStandalone(task) && task.awaitsMove !== '')
  const isBeside = ({ id, containerWorkloadId }: Task): boolean =>
    tasks.some(
      other =>
        other.id !== id && other.containerWorkloadId === containerWorkloadId && isDesired(other),
    )
  return new Set(prepared.filter(isBeside).map(({ id }) => id))
}

/** Returns the filters that are forwarded to the engines. */
function enginesFilters(filters: DockerFilters): Record<string, readonly string[]> {
  const keys = CONTAINER_FILTERS.filter(key => !OWN_FILTERS.has(key))
  const entries = keys.map(key => [key, engineFilterValues(filters, key)] as const)
  return Object.fromEntries(entries.filter(([, values]) => values.length > 0))
}

function isOf(node: Node, filters: DockerFilters): boolean {
  return filters.exact('node', node.id, nodeName(node))
}

export function isTask({ Labels: labels }: Json, filters: DockerFilters): boolean {
  const wanted = filters.booleanValue('is-task')
  return (
    wanted === undefined ||
    wanted === ((asObject(labels)['com.docker.swarm.service.id'] ?? '') !== '')
  )
}

/** Matches a network name or ID prefix. */
export function isOnNetwork({ NetworkSettings: settings }: Json, filters: DockerFilters): boolean {
  const networks = (settings as { readonly Networks?: Readonly<Record<string, Json>> }).Networks
  return filters.any('network', value =>
    Object.entries(networks ?? {}).some(
      ([name, { NetworkID: id }]) => name === value || String(id).startsWith(value),
    ),
  )
}

/** Matches a published or exposed port. As in Docker Engine, a match on either filter is enough. */
function hasPorts({ Ports: ports }: Row, filters: DockerFilters): boolean {
  if (!filters.has('publish') && !filters.has('expose')) return true
  const isPublished = portsOf(filters, 'publish')
  const isExposed = portsOf(filters, 'expose')
  return ((ports ?? []) as readonly PortRow[]).some(
    ({ PublicPort, PrivatePort, Type }) =>
      isPublished(PublicPort, Type) || isExposed(PrivatePort, Type),
  )
}

/** Tests whether a container with the given creation time should be listed. */
type Span = (createdAtMs: number) => boolean

/**
 * Builds a filter for containers created between the `since` and `before` containers. It compares
 * task timestamps, because engines report creation times only in whole seconds.
 * @throws StatusError NotFound for an unknown container
 */
async function spanOf(
  backend: Backend,
  call: DockerApiCall,
  filters: DockerFilters,
): Promise<Span> {
  const at = async (key: string): Promise<number | undefined> => {
    const [reference] = filters.of(key)
    if (reference === undefined) return undefined
    const owner = await locateManagedContainer(backend, call, reference)
    const { node, id, task } = owner ?? (await locateContainer(backend, call, reference))
    if (task?.meta) return task.meta.createdAtMs
    const { json } = await requestNode(backend, call, node, `/containers/${id}/json`)
    return Date.parse(String((json as Json | undefined)?.['Created']))
  }
  const [before, since] = await Promise.all([at('before'), at('since')])
  return createdAtMs =>
    (before === undefined || createdAtMs < before) && (since === undefined || createdAtMs > since)
}

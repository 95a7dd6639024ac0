// Streams the events that the engines report: container, image and volume events, and network
// connects and disconnects. Each event includes the name of its node.
import { type Node, NodeState } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { engineFilterValues } from '../../../../services/docker/containers/labels.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type UnresponsiveNode } from '../engines/request.ts'
import { mergeStreams } from './merge-streams.ts'
import { type EventsQuery, NodeEvents } from './node-events.ts'

/**
 * Event types that are reported by the engines. The managers report all other types, as well as
 * changes to network objects.
 */
const TYPES: readonly string[] = ['container', 'image', 'network', 'volume']
const FORWARDED_FILTERS = ['container', 'event', 'image', 'label', 'volume'] as const
/** Filters for object types that exist only at the cluster level. */
const CLUSTER_FILTERS = ['config', 'daemon', 'node', 'plugin', 'secret', 'service'] as const
/**
 * Interval for refreshing the node list. For a new node, all events since it joined are replayed.
 */
const NODES_MS = 2_000

type Lines = AsyncGenerator<Uint8Array, void, undefined>

/**
 * Follows the engines of all nodes, including nodes that join later.
 * @returns undefined when the filters exclude all engine events
 */
export async function engineEvents(
  backend: Backend,
  call: DockerApiCall,
  requested: Pick<EventsQuery, 'filters' | 'sinceMs' | 'untilMs'>,
): Promise<{ readonly lines: Lines; readonly down: readonly UnresponsiveNode[] } | undefined> {
  const engineFilters = filtersOfEngines(requested.filters)
  if (engineFilters === undefined) return undefined
  const { version, signal } = call
  const query = { ...requested, version, engineFilters, until: call.text('until') }
  const { nodes } = await backend.control.listNodes({})
  return {
    lines: mergeStreams(sources(backend, query, nodes, signal), signal),
    down: nodes
      .filter(({ status }) => status?.state === NodeState.DOWN)
      .map(node => ({ node, reason: `node ${nodeName(node)} is down` })),
  }
}

function filtersOfEngines(filters: DockerFilters): string | undefined {
  const types = TYPES.filter(type => filters.exact('type', type)).filter(
    type => type === 'network' || !filters.has('network'),
  )
  const isOfCluster =
    CLUSTER_FILTERS.some(key => filters.has(key)) || !filters.exact('scope', 'local')
  if (types.length === 0 || isOfCluster) return undefined
  const passed = FORWARDED_FILTERS.filter(key => filters.has(key))
    .map(key => [key, engineFilterValues(filters, key)] as const)
    .filter(([, values]) => values.length > 0)
  return JSON.stringify({ type: types, ...Object.fromEntries(passed) })
}

/** Yields a stream for each node as it appears, and stops the streams of removed nodes. */
async function* sources(
  backend: Backend,
  query: EventsQuery,
  first: readonly Node[],
  signal: AbortSignal,
): AsyncGenerator<Lines, void, undefined> {
  const { control, clock } = backend
  const followed = new Map<string, NodeEvents>()
  const areDone = (): boolean => [...followed.values()].every(({ isDone }) => isDone)
  let pause = new AbortController()
  const wake = (): void => pause.abort()
  async function* linesOf(events: NodeEvents): Lines {
    yield* events.lines()
    if (areDone()) wake()
  }
  const firstIds = new Set(first.map(({ id }) => id))
  let nodes = first
  let listedAtMs = clock.now()
  signal.addEventListener('abort', wake, { once: true })
  try {
    while (!signal.aborted) {
      const leaderId = nodes.find(({ manager }) => manager?.leader)?.id ?? ''
      const removed = new Map(followed)
      for (const node of nodes) {
        removed.delete(node.id)
        const route = `${leaderId} ${node.status?.address ?? ''} ${node.status?.sinceMs ?? 0}`
        const known = followed.get(node.id)
        known?.update(node, route)
        known?.stopIfOverdue()
        // Skip events from before the node joined the cluster.
        const joinedAtMs = firstIds.has(node.id) ? 0 : node.meta?.createdAtMs
        const sinceMs = Math.max(query.sinceMs, joinedAtMs ?? 0)
        // A node has no name until its agent has opened its first session.
        if (known || !node.description || sinceMs > query.untilMs) continue
        const events = new NodeEvents(backend, { ...query, sinceMs }, node, route)
        followed.set(node.id, events)
        yield linesOf(events)
      }
      for (const [id, events] of removed) {
        events.stop()
        followed.delete(id)
      }
      pause = new AbortController()
      const isOver = (): boolean => signal.aborted || (listedAtMs >= query.untilMs && areDone())
      if (!isOver()) await sleep(clock, NODES_MS, pause.signal).catch(() => undefined)
      if (isOver()) return
      listedAtMs = clock.now()
      // Without a leader, continue with the previous node list.
      nodes = (await control.listNodes({}).catch(() => ({ nodes }))).nodes
    }
  } finally {
    signal.removeEventListener('abort', wake)
    for (const events of followed.values()) events.stop()
  }
}

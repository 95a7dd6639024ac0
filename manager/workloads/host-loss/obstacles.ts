// Says why a replacement has no node. Unlike the scheduler's messages, these reasons name no other
// workload, so they can be shown to everyone who may view the service.
import type { Task } from '../../../proto/index.ts'
import type { ReplacementRun } from '../drain/dry-run.ts'
import { filtersFor } from '../../scheduler/filters.ts'
import { JOINED_SERVICE } from '../../scheduler/filters/joined-service.ts'
import { LOCAL_DATA } from '../../scheduler/filters/local-data.ts'
import { UNFENCED_REMEDY } from '../../data/unfenced.ts'

export interface LossObstacle {
  readonly code: 'capacity' | 'data' | 'image' | 'placement' | 'quorum' | 'restart-policy'
  readonly reason: string
}

export const OBSTACLES = {
  capacity: { code: 'capacity', reason: 'no other node has room for its reservations' },
  evicted: { code: 'capacity', reason: 'it would be evicted for a task of higher priority' },
  placement: {
    code: 'placement',
    reason: 'no other node is available and meets its requirements',
  },
  unfenced: {
    code: 'data',
    reason: `it could still be writing to network storage; ${UNFENCED_REMEDY}`,
  },
  restartPolicy: { code: 'restart-policy', reason: 'its restart policy allows no replacement' },
} as const satisfies Record<string, LossObstacle>

/** In the order in which they are blamed. Filters that are not listed count as `placement`. */
const BY_FILTER: ReadonlyMap<string, LossObstacle> = new Map([
  ['volume', { code: 'data', reason: 'no other node has its volumes' }],
  ['host-path', { code: 'data', reason: 'no other node has the host paths that it mounts' }],
  [LOCAL_DATA, { code: 'data', reason: 'no other node has its anonymous volumes' }],
  ['constraints', { code: 'placement', reason: 'no other node matches its constraints' }],
  [
    'platform',
    { code: 'image', reason: 'its image does not run on the platform of any other node' },
  ],
  [JOINED_SERVICE, { code: 'placement', reason: 'the service that it joins would not run' }],
  ['max-replicas', { code: 'placement', reason: 'the other nodes have its maximum of replicas' }],
  ['host-port', { code: 'capacity', reason: 'its host port is in use on the other nodes' }],
  ['resources', OBSTACLES.capacity],
])

/** Applies the filters one after another, and blames the one that rejects the last node. */
export function obstacleOf(task: Task, { view, addresses }: ReplacementRun): LossObstacle {
  const filters = filtersFor(task, view, addresses)
  let nodes = [...view.nodes.values()].filter(({ isReady }) => isReady)
  for (const [name, obstacle] of BY_FILTER) {
    const filter = filters.find(each => each.name === name)
    if (!filter || nodes.length === 0) continue
    nodes = nodes.filter(info => filter.check(info) === undefined)
    if (nodes.length === 0) return obstacle
  }
  return OBSTACLES.placement
}

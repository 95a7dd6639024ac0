import { make } from '../../../proto/codec.ts'
import { type GetUsageRequest, NodeState, type Usage, v1 } from '../../../proto/index.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import { resolveTask } from '../../state/resolve-task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { queryNode } from '../../nodes/query-node.ts'
import type { ControlDeps } from '../deps.ts'
import { isAgentUp } from '../../../services/node/node.ts'

/** For a longer time range, a service's removed tasks may have run on any node. */
const RECENT_MS = 60_000

interface NodeUsageQuery {
  readonly taskIds: string[]
  node: boolean
  serviceId: string
  readonly isDown: boolean
}

/**
 * Queries nodes for the resource usage of their tasks, of a service's slots or of the nodes
 * themselves. A node that does not respond is reported with its error.
 */
export async function getUsage(
  deps: ControlDeps,
  request: GetUsageRequest,
): Promise<{ usages: Usage[] }> {
  const { spanMs, stepMs } = request
  const queries = deps.store.view(tx => queriesOf(tx, request))
  const responses = await Promise.all(
    [...queries].map(async ([nodeId, { isDown, ...query }]) => {
      try {
        if (isDown) throw new StatusError('Unavailable', 'the node is down')
        const usage = { ...query, spanMs, stepMs }
        return (await queryNode(deps, nodeId, { kind: 'usage', usage })).usages
      } catch (error) {
        return [make(v1.Usage, { nodeId, error: messageOf(error) })]
      }
    }),
  )
  return { usages: responses.flat() }
}

function queriesOf(
  tx: ReadTx,
  { tasks, nodes, service, spanMs }: GetUsageRequest,
): ReadonlyMap<string, NodeUsageQuery> {
  const byNode = new Map<string, NodeUsageQuery>()
  const of = (nodeId: string): NodeUsageQuery => {
    const isDown = tx.get('node', nodeId)?.status?.state === NodeState.DOWN
    return byNode.getOrInsertComputed(nodeId, () => ({
      taskIds: [],
      node: false,
      serviceId: '',
      isDown,
    }))
  }
  for (const reference of nodes) of(tx.resolve('node', reference).id).node = true
  for (const reference of tasks) {
    const { id, nodeId } = resolveTask(tx, reference)
    if (nodeId !== '') of(nodeId).taskIds.push(id)
  }
  if (service !== '') {
    const { id } = tx.resolve('service', service)
    for (const nodeId of nodesOfService(tx, id, spanMs)) of(nodeId).serviceId = id
  }
  return byNode
}

/** Returns the nodes that may have samples of a service. */
function nodesOfService(tx: ReadTx, serviceId: string, spanMs: number): readonly string[] {
  const current = tx.tasksOfService(serviceId).map(({ nodeId }) => nodeId)
  const others = spanMs > RECENT_MS ? tx.list('node') : []
  return [...current, ...others.filter(isAgentUp).map(({ id }) => id)].filter(id =>
    tx.get('node', id),
  )
}

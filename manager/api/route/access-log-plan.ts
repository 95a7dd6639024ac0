// Decides which nodes are asked for their requests, and what the reader is told about the rest.
import {
  type LogCutoff,
  type Node,
  NodeState,
  type ReadAccessLogRequest,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { addTo } from '../../../runtime/collections.ts'
import { namesText } from '../../../services/format/counted.ts'
import { isConnected } from '../../../services/node/node.ts'
import { ALL_STACKS, matches } from '../../../services/permissions/permissions.ts'
import { accessLogMode } from '../../../services/routes/settings.ts'
import { logCutoffs } from '../../access/log-cutoffs.ts'
import { userOf } from '../../access/principal.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { nodeStatuses } from './nodes.ts'
import { visibleRoutes } from './select.ts'

const MODE_NOTICES = {
  all: [],
  errors: [
    'successful requests are not being recorded unless they are slow; to record all, run: skein proxy update --access-log all',
  ],
  off: [
    'requests are not being recorded; to record failed and slow ones, run: skein proxy update --access-log errors',
  ],
} as const

export interface AccessLogPlan {
  readonly nodes: readonly { readonly nodeId: string; readonly name: string }[]
  /** The patterns of the stacks whose requests the caller may read. */
  readonly owners: readonly string[]
  readonly cutoffs: readonly LogCutoff[]
  readonly warnings: readonly string[]
}

/** @param isHistory whether to include the nodes that do not serve routes, but may have done so */
export function planAccessLog(
  tx: ReadTx,
  caller: Caller,
  nowMs: number,
  isHistory: boolean,
): AccessLogPlan {
  const user = userOf(tx, caller, nowMs)
  const grants = user?.rights.grants
  const owners = grants?.flatMap(({ rights, stacks }) => (rights.includes('logs') ? stacks : []))
  const nodes: AccessLogPlan['nodes'][number][] = []
  const missing = new Map<string, string[]>()
  for (const { nodeId, name, state } of nodeStatuses(tx)) {
    const reason = unavailableReason(tx.get('node', nodeId))
    if (state === 'excluded' && (reason || !isHistory)) continue
    if (reason) addTo(missing, reason, name)
    else nodes.push({ nodeId, name })
  }
  const warnings = [...missing].map(
    ([reason, names]) => `requests to ${namesText(names)} are not included: ${reason}`,
  )
  return {
    nodes,
    owners: owners ?? [ALL_STACKS],
    cutoffs: user ? logCutoffs(tx, user) : [],
    warnings,
  }
}

/** Whether the task belongs to an existing workload of one of these stacks. */
export function isCurrentTask(tx: ReadTx, taskId: string, owners: readonly string[]): boolean {
  const task = tx.get('task', taskId)
  if (!task || (task.serviceId !== '' && !tx.get('service', task.serviceId))) return false
  return owners.some(pattern => matches(pattern, ownerOf(tx, 'task', task)))
}

function unavailableReason(node: Node | undefined): string | undefined {
  if (node && isConnected(node)) return undefined
  return node?.status?.state === NodeState.DOWN ? 'the node is down' : 'the node is not connected'
}

export function accessLogNotices(
  tx: ReadTx,
  { address, slow }: ReadAccessLogRequest,
  caller: Caller,
  nowMs: number,
): readonly string[] {
  const isUnrouted =
    address !== '' && visibleRoutes(tx, { address, ownerIds: [] }, caller, nowMs).length === 0
  const mode = accessLogMode(tx.cluster().spec?.proxy)
  return [
    ...(isUnrouted ? [`no route currently matches ${address.trim()}`] : []),
    ...(slow && mode === 'errors' ? [] : MODE_NOTICES[mode]),
  ]
}

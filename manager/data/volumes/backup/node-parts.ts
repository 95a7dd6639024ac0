// Divides a backup set among the nodes that have its volumes, and builds each node's request.
import type { BackupOrder, VolumeOrder } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { OperationContext } from '../../../controller/operations.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { type BackupDestination, withDestination } from '../holders/first-holder.ts'
import { NodeError, type NodeLoopDeps } from '../node-orders.ts'
import { tasksUsingAny } from '../users.ts'
import { backupHome } from './home.ts'
import { backupOrder } from './order.ts'
import { isDefaultRun, type SetMember, type SetMembers } from './set.ts'
import { isStackRun } from '../../../../services/backup/stack-backup.ts'

/** The volumes of a set that are on one node. */
export interface NodePart {
  readonly nodeId: string
  readonly volumes: SetMembers
}

export interface LinkedPart extends NodePart {
  readonly destination: BackupDestination
}

/** @throws StatusError FailedPrecondition if one of several nodes cannot take part */
export function nodeParts(tx: ReadTx, members: SetMembers): readonly NodePart[] {
  const parts = new Map<string, NodePart>()
  for (const member of members) {
    const nodeId = backupHome(tx, member)
    const earlier = parts.get(nodeId)?.volumes
    parts.set(nodeId, { nodeId, volumes: earlier ? [...earlier, member] : [member] })
  }
  if (parts.size > 1) for (const part of parts.values()) requireAvailable(tx, part)
  return [...parts.values()]
}

/** Failing early spares the other nodes a read, and frees their volumes for their own schedules. */
function requireAvailable(tx: ReadTx, { nodeId, volumes: [volume] }: NodePart): void {
  const node = tx.get('node', nodeId)
  if (node && !isLostNode(node)) return
  throw new StatusError(
    'FailedPrecondition',
    `the stack is backed up as a whole, and volume ${nameOf('volume', volume)} is on ${nodeNameOf(tx, nodeId)}, which is down; bring it back, or restore or exclude the volume`,
  )
}

/** Like withDestination(), for all parts. Each node's backups can have a different holder. */
export function withDestinations<T>(
  deps: NodeLoopDeps,
  [part, ...rest]: readonly NodePart[],
  context: OperationContext,
  run: (parts: readonly LinkedPart[], signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (!part) return run([], context.signal)
  const { volumes } = part
  return withDestination(deps, volumes, volumes[0].backup.repository, context, destination =>
    withDestinations(deps, rest, { ...context, signal: destination.signal }, (others, signal) =>
      run([{ ...part, destination }, ...others], signal),
    ),
  )
}

/** Returns the requests by node ID. @throws StatusError if a volume cannot be backed up */
export function setOrders(
  tx: ReadTx,
  parts: readonly LinkedPart[],
  { setId, atMs }: { readonly setId: string; readonly atMs: number },
): ReadonlyMap<string, VolumeOrder> {
  // A node that does not pause would never reach the barriers at which the others wait.
  const together =
    parts.length > 1 &&
    parts.every(({ volumes }) => volumes.some(({ backup }) => backup.pause || backup.stop))
  return new Map(
    parts.map(({ nodeId, volumes, destination }) => {
      const stopping = volumes.filter(({ backup }) => backup.stop)
      requireNoOneOff(tx, stopping, nodeId)
      const order = setOrder(setId, volumes, each =>
        destination.linked(each.id, {
          ...backupOrder(tx, each, nodeId),
          ...(!isDefaultRun(tx, each) && { readAll: true }),
          ...(isStackRun(each.backup) && { setAtMs: atMs }),
        }),
      )
      return [nodeId, { ...order, together }]
    }),
  )
}

/** Every volume of a stack's set reports the error, so it has to say where it occurred. */
export function withNodeName(tx: ReadTx, [first]: SetMembers, cause: unknown): unknown {
  if (!(cause instanceof NodeError) || !isStackRun(first.backup)) return cause
  return new StatusError(cause.code, `${nodeNameOf(tx, cause.nodeId)}: ${cause.message}`, { cause })
}

/** A one-off command is never stopped for a backup, so the services would wait for it while down. */
function requireNoOneOff(tx: ReadTx, stopping: readonly SetMember[], nodeId: string): void {
  const names = stopping.map(each => nameOf('volume', each))
  const command = tasksUsingAny(tx, names, nodeId).find(({ oneOffSource }) => oneOffSource)
  if (command)
    throw new StatusError(
      'Unavailable',
      `one-off command ${command.serviceName} is using the volume`,
    )
}

/** A single volume is sent as a plain backup request. */
function setOrder(
  setId: string,
  members: SetMembers,
  orderOf: (member: SetMember) => BackupOrder,
): VolumeOrder {
  const common = { moveId: setId, volume: nameOf('volume', members[0]) }
  if (members.length === 1) return { ...common, kind: 'backup', backup: orderOf(members[0]) }
  const orders = members.map(each => ({ volume: nameOf('volume', each), order: orderOf(each) }))
  return { ...common, kind: 'backupSet', backupSet: { members: orders } }
}

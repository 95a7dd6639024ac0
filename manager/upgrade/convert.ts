// Converts state that is older than the previous log format: the data of an older
// release, a restored backup, or a cluster whose last upgrade was never finished. A new leader does
// this before it starts its control loops, so no other code sees such state. The conversion goes
// through the log, which keeps all replicas identical, and it changes no spec and no task.
// @see docs/design/store.md#older-state
import type { ManagerFacts, Node, Stack } from '../../proto/index.ts'
import { isTooOld, PREVIOUS_FORMAT } from '../../proto/log-format.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { nodeName } from '../../services/model/object-names.ts'
import type { ManagerGroupMember } from '../state/group.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { recordStackRevision } from '../workloads/stack/history/revisions.ts'
import { hasUnrecordedArbiters, recordArbiters } from './arbiters.ts'
import { convertServiceCopies, hasServiceCopies } from './service-restores.ts'

export interface ConversionDeps {
  readonly nodeId: string
  readonly member: Pick<ManagerGroupMember, 'store' | 'transferLeadership'>
  /** Queries the status of the manager at an address. */
  readonly ask: (address: string) => Promise<ManagerFacts>
}

export function needsConversion(tx: ReadTx): boolean {
  return tx.list('cluster').some(isTooOld) || hasUnrecordedArbiters(tx) || hasServiceCopies(tx)
}

/**
 * Converts the state to the previous format, so a downgrade to the previous release remains
 * possible. The format is raised last, so the next leader repeats an interrupted conversion.
 * @throws StatusError FailedPrecondition if a running manager could not read the result, after
 * handing the leadership to that manager
 */
export async function convertState(deps: ConversionDeps): Promise<void> {
  const { store } = deps.member
  const options = { author: deps.nodeId }
  await store.update(recordArbiters, options)
  await store.update(convertServiceCopies, options)
  if (!store.view(needsConversion)) return
  for (const node of store.view(tx => tx.list('node'))) await requireReader(deps, node)
  await store.batch(store.view(orphanedRevisions), (tx, id) => tx.delete('revision', id), options)
  await store.batch(store.view(stacksWithoutRevision), recordFirstRevision, options)
  await store.update(tx => {
    const { logFormat, version: logRelease } = PREVIOUS_FORMAT
    if (needsConversion(tx)) tx.update('cluster', { ...tx.cluster(), logFormat, logRelease })
  }, options)
}

/**
 * A node's description is outdated if all managers were upgraded at once, so the manager is asked.
 * One that is down reports which release it needs when it starts.
 */
async function requireReader({ nodeId, member, ask }: ConversionDeps, node: Node): Promise<void> {
  if (node.id === nodeId || !node.manager || !isTooOld(node.description)) return
  const isOld = await ask(node.manager.address).then(
    isTooOld,
    (error: unknown) => toStatusError(error).code === 'Unimplemented',
  )
  if (!isOld) return
  await member.transferLeadership(node.manager.raftId).catch(() => undefined)
  throw new StatusError(
    'FailedPrecondition',
    `manager ${nodeName(node)} runs a release before ${PREVIOUS_FORMAT.version}, which cannot work with this one; upgrade it`,
  )
}

/** Release 0.2 deleted a service before its revisions, and could be interrupted in between. */
function orphanedRevisions(tx: ReadTx): readonly string[] {
  return tx
    .list('revision')
    .filter(({ serviceId }) => serviceId !== '' && !tx.get('service', serviceId))
    .map(({ id }) => id)
}

function stacksWithoutRevision(tx: ReadTx): readonly Stack[] {
  const known = new Set(tx.list('revision').map(({ stackId }) => stackId))
  return tx.list('stack').filter(({ id, removing }) => !removing && !known.has(id))
}

function recordFirstRevision(tx: Tx, stack: Stack): void {
  recordStackRevision(tx, stack, { nowMs: stack.meta?.updatedAtMs ?? 0, author: '', message: '' })
}

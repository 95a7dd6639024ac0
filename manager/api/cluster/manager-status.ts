import type {
  GetManagerStatusResponse,
  ManagerFacts,
  ManagerReport,
  RaftPeerStatus,
} from '../../../proto/index.ts'
import { failedPrecondition, messageOf } from '../../../runtime/errors.ts'
import { formatsOf } from '../../nodes/role/finish-upgrade.ts'
import type { ControlDeps } from '../deps.ts'

export type ManagerGroupStatus = GetManagerStatusResponse & { readonly facts: ManagerFacts }

/**
 * Returns this manager's view of the manager group. The view is read from memory, so the call works
 * without a leader or quorum. With `all`, every other member is also queried for its status. A
 * member that does not respond is listed with the error.
 *
 * @throws StatusError FailedPrecondition if this manager is not a member of a group
 */
export async function getManagerStatus(
  deps: Pick<ControlDeps, 'store' | 'raft'>,
  request: { readonly all: boolean },
): Promise<ManagerGroupStatus> {
  const { raft } = deps
  if (!raft) {
    throw failedPrecondition('this manager is not a member of a manager group')
  }
  const { oneSuffices = false, trouble = '', ...groupView } = raft.status()
  const { logFormat, common: commonLogFormat } = deps.store.view(formatsOf)
  const status = { ...groupView, oneSuffices, trouble, logFormat, commonLogFormat }
  const facts = await raft.facts()
  if (!request.all) return { ...status, facts, managers: [] }
  const managers = await managerReports(deps.store, status.peers, async ({ raftId, address }) =>
    raftId === status.raftId ? facts : raft.fetchFacts(address),
  )
  return { ...status, facts, managers }
}

/** Queries the members concurrently. A member whose query fails is listed with the error. */
export function managerReports(
  store: ControlDeps['store'],
  peers: readonly RaftPeerStatus[],
  query: (peer: RaftPeerStatus) => Promise<ManagerFacts>,
): Promise<ManagerReport[]> {
  const nodes = new Map(
    store
      .view(tx => tx.list('node'))
      .flatMap(node => (node.manager ? [[node.manager.raftId, node] as const] : [])),
  )
  const report = async (peer: RaftPeerStatus): Promise<ManagerReport> => {
    const { raftId, address, learner } = peer
    const node = nodes.get(raftId)
    const identity = {
      raftId,
      address,
      learner,
      nodeId: node?.id ?? '',
      hostname: node?.description?.hostname ?? '',
    }
    try {
      const memberFacts = await query(peer)
      if (memberFacts.raftId !== 0 && memberFacts.raftId !== raftId) {
        const other =
          nodes.get(memberFacts.raftId)?.description?.hostname ?? 'a manager from another cluster'
        const error = `lost: its address is now used by ${other}, which has a different state`
        return { ...identity, facts: null, error }
      }
      return { ...identity, facts: memberFacts, error: '' }
    } catch (error) {
      return { ...identity, facts: null, error: messageOf(error) }
    }
  }
  return Promise.all(peers.map(report))
}

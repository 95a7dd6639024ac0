import type { ListProblemsResponse, ManagerFacts } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { displayName } from '../../../services/model/object-names.ts'
import { needsBackups } from '../../../services/status/backups.ts'
import {
  type Finding,
  type Problem,
  problemOf,
  type StatusState,
} from '../../../services/status/problem.ts'
import { CLUSTER_NAME, problemsOf } from '../../../services/status/problems.ts'
import { type Principal, userOf } from '../../access/principal.ts'
import { allowsHostName } from '../../access/host-names.ts'
import { mayView } from '../../access/response-filter.ts'
import type { Kind, ReadTx } from '../../state/store/types.ts'
import { certificateListings } from '../certificate.ts'
import type { ControlDeps } from '../deps.ts'
import { listRoutes } from '../route/list.ts'

const ALL_ROUTES = { address: '', ownerIds: [], checkDns: false, checkNodes: false }

const NO_LEADER: Finding = {
  code: 'no-leader',
  message:
    'has no leader that this manager can reach; containers keep running, but nothing can be changed or rescheduled, and other problems are unknown',
  remedy:
    'start the managers that skein manager status lists as unreachable; if a majority is lost for good, see: skein cluster recover --help',
}

const DISK_FULL: Finding = {
  code: 'leader-disk-full',
  message: "rejects changes, because the leader's disk is nearly full",
  remedy: 'free up disk space on the leader, which skein manager status shows',
}

/**
 * Lists the problems that the caller may view. Only the leader can query the proxies, but a
 * follower serves the call if the leader does not, so that it can report the lack of a leader.
 */
export async function listProblems(
  deps: ControlDeps,
  _request: object,
  caller: Caller,
): Promise<ListProblemsResponse> {
  const { id } = deps.store.view(tx => tx.cluster())
  const cluster = { kind: 'cluster', id, name: CLUSTER_NAME, stack: '' }
  try {
    await deps.current?.()
  } catch {
    const { trouble = '', oneSuffices } = deps.raft?.status() ?? {}
    const remedy = oneSuffices ? "restore the managers' access to etcd" : NO_LEADER.remedy
    const problem = problemOf(cluster, { ...NO_LEADER, remedy, output: [trouble] })
    return { problems: [problem], volumesWithoutBackup: [] }
  }
  const ofLeader = (await leaderFacts(deps))?.diskLow ? [problemOf(cluster, DISK_FULL)] : []
  const routes = await listRoutes(deps, ALL_ROUTES, caller)
  const facts = deps.store.view(tx => ({
    nowMs: deps.clock.now(),
    oneSuffices: deps.raft?.status().oneSuffices ?? false,
    routes,
    certificates: certificateListings(tx),
  }))
  const problems: Problem[] = []
  const pace = new TimeSlicer(deps.clock)
  for (const found of problemsOf(liveState(deps), facts)) {
    problems.push(...found)
    if (pace.isDue()) await pace.pause()
  }
  problems.sort((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical'))
  return deps.store.view(tx => {
    const user = userOf(tx, caller, facts.nowMs)
    return {
      problems: [...ofLeader, ...problems.filter(each => !user || isVisible(tx, user, each))],
      volumesWithoutBackup: tx
        .list('volume')
        .filter(each => !each.backup && needsBackups(each))
        .filter(each => !user || mayView(tx, user, 'volume', each))
        .map(displayName),
    }
  })
}

/** Reads the store as it is at the time of each call, because a view cannot outlast a pause. */
function liveState({ store }: ControlDeps): StatusState {
  return {
    get: (kind, id) => store.view(tx => ({ object: tx.get(kind, id) })).object,
    list: kind => store.view(tx => tx.list(kind)),
    byName: (kind, name) => store.view(tx => tx.byName(kind, name)),
    tasksOfService: id => store.view(tx => tx.tasksOfService(id)),
    tasksOnNode: id => store.view(tx => tx.tasksOnNode(id)),
    cluster: () => store.view(tx => tx.cluster()),
  }
}

/** Returns undefined if the leader does not respond, which the next call reports if it persists. */
async function leaderFacts({ raft }: ControlDeps): Promise<ManagerFacts | undefined> {
  if (!raft) return undefined
  const { raftId, leader, peers } = raft.status()
  if (leader === raftId) return raft.facts()
  const peer = peers.find(each => each.raftId === leader)
  return peer && raft.fetchFacts(peer.address).catch(() => undefined)
}

/** A user who is limited to some stacks sees only the problems of those stacks. */
function isVisible(tx: ReadTx, user: Principal, { kind, id }: Problem): boolean {
  // The routes have already been selected for the caller.
  if (kind === 'route' || user.rights.allowsAllStacks('view')) return true
  if (kind === 'node' || kind === 'cluster') return false
  if (kind === 'certificate') return allowsHostName(tx, user, 'view', id)
  const object = tx.get(kind as Kind, id)
  return object !== undefined && mayView(tx, user, kind as Kind, object)
}

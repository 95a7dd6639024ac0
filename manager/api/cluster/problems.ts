import {
  type GitLink,
  type HostLoss,
  type ListProblemsRequest,
  type ListProblemsResponse,
  type ManagerFacts,
  type ManagerReport,
  type Node,
  NodeState,
  type RaftPeerStatus,
  type Service,
  type Volume,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { isAgentUp } from '../../../services/node/node.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { type BackupGap, needsBackups } from '../../../services/status/backups.ts'
import { linkCauses } from '../../../services/status/causes.ts'
import { clusterProblem, noLeaderFinding, writeFinding } from '../../../services/status/leader.ts'
import { slowDiskProblems } from '../../../services/status/manager-disks.ts'
import type { Finding, Problem, StatusState } from '../../../services/status/problem.ts'
import { problemsOf } from '../../../services/status/problems.ts'
import { type Principal, userOf } from '../../access/principal.ts'
import { allowsHostName } from '../../access/host-names.ts'
import { mayView } from '../../access/response-filter.ts'
import type { CurrentProblems } from '../../alerts/loop.ts'
import { groupWaitText } from '../../data/volumes/backup/groups.ts'
import { migrationWait } from '../../git/migration.ts'
import { cloneOf } from '../../state/copies.ts'
import type { Kind, ReadTx } from '../../state/store/types.ts'
import { newerFilesFinding } from '../../workloads/rollout/returning-files.ts'
import { stacksWithNewerData } from '../../workloads/stack/history/newer-data.ts'
import { certificateListings } from '../certificate.ts'
import type { ControlDeps } from '../deps.ts'
import { listRoutes } from '../route/list.ts'
import { managerReports } from './manager-status.ts'
import {
  clusterPasswordFinding,
  defaultPasswordFinding,
} from '../../data/volumes/backup/default-password.ts'
import { backupGaps } from '../../data/volumes/backup/gaps.ts'
import { unstartedGaps } from '../../workloads/stack/backup/unstarted.ts'
import { serviceUndoCommand } from '../../data/checkpoints/advice.ts'

/** How long status waits for another manager's report. */
const REPORT_MS = 2_000
const ALL_ROUTES = { address: '', ownerIds: [], checkDns: false, checkNodes: false }

/** The manager itself, which may view everything. */
const SELF: Caller = { nodeId: '', role: 'local', address: '' }

/**
 * Lists the problems that the caller may view. Only the leader can query the proxies, but a
 * follower serves the call if the leader does not, so that it can report the lack of a leader.
 */
export async function listProblems(
  deps: ControlDeps,
  request: ListProblemsRequest,
  caller: Caller,
): Promise<ListProblemsResponse> {
  const [isCurrent, managers] = await Promise.all([confirmsState(deps), queryManagers(deps)])
  const slowDisks = slowDiskProblems(managers)
  if (!isCurrent) {
    const shown = deps.store.view(tx => {
      const user = userOf(tx, caller, deps.clock.now())
      return slowDisks.filter(each => !user || isVisible(tx, user, each))
    })
    const problems = [noLeaderProblem(deps, managers), ...shown]
    return { problems, copyProblems: [], volumesWithoutBackup: [], hostLoss: null }
  }
  const ofLeader = await leaderProblems(deps)
  const { problems, copyProblems, routes } = await currentProblems(deps, caller)
  const hostLoss = (request.hostLoss && (await deps.hostLoss?.())) || null
  return deps.store.view(tx => {
    const user = userOf(tx, caller, deps.clock.now())
    const shown = (all: readonly Problem[]): readonly Problem[] =>
      linkCauses(
        tx,
        all.filter(each => !user || isVisible(tx, user, each)),
        routes,
      )
    return {
      problems: [...ofLeader, ...shown([...problems, ...slowDisks])],
      copyProblems: [...shown(copyProblems)],
      volumesWithoutBackup: tx
        .list('volume')
        .filter(each => !each.backup && needsBackups(each) && !cloneOf(tx, each.owner))
        .filter(each => !user || mayView(tx, user, 'volume', each))
        .map(displayName),
      hostLoss: hostLoss && user ? visibleRisks(tx, user, hostLoss) : hostLoss,
    }
  })
}

/**
 * Derives the problems from this manager's store, critical ones first. It omits the problems of the
 * leader itself, and of the routes that the caller may not view. A sealed copy is for
 * experiments, so its problems are kept apart from those that alerts and metrics report.
 */
export async function currentProblems(
  deps: ControlDeps,
  caller = SELF,
): Promise<CurrentProblems & { readonly copyProblems: readonly Problem[] }> {
  const routes = await listRoutes(deps, ALL_ROUTES, caller)
  const facts = deps.store.view(tx => ({
    nowMs: deps.clock.now(),
    oneSuffices: deps.raft?.status().oneSuffices ?? false,
    routes,
    certificates: certificateListings(tx),
    newerData: stacksWithNewerData(tx, deps.clock.now()),
    backupGapsOf: (volume: Volume): readonly BackupGap[] =>
      deps.store.view(latest => [
        ...backupGaps(latest, volume),
        ...unstartedGaps(latest, volume, deps.clock.now()),
      ]),
    volumePasswordOf: (volume: Volume): Finding | undefined =>
      deps.store.view(latest => defaultPasswordFinding(latest, volume)),
    clusterPassword: clusterPasswordFinding(tx),
    undoOf: (service: Service): string =>
      deps.store.view(latest => serviceUndoCommand(latest, service)),
    newerFilesOf: (service: Service): Finding | undefined =>
      deps.store.view(latest => newerFilesFinding(latest, service)),
    migrationWaitOf: (link: GitLink): Finding | undefined =>
      deps.store.view(latest => migrationWait(latest, link, deps.clock.now())),
    groupWaitOf: (volume: Volume): string =>
      deps.store.view(latest => groupWaitText(latest, volume, deps.clock.now())),
  }))
  const problems: Problem[] = []
  const pace = new TimeSlicer(deps.clock)
  for (const found of problemsOf(liveState(deps), facts)) {
    problems.push(...found)
    if (pace.isDue()) await pace.pause()
  }
  problems.sort((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical'))
  const { own = [], copies = [] } = deps.store.view(tx =>
    Object.groupBy(problems, ({ stack }) => (cloneOf(tx, stack) ? 'copies' : 'own')),
  )
  return { problems: own, copyProblems: copies, routes: routes.routes }
}

/** Adds the slow disks, without letting a manager that has stopped responding delay its alert. */
export async function alertProblems(deps: ControlDeps): Promise<CurrentProblems> {
  const [{ problems, routes }, managers] = await Promise.all([
    currentProblems(deps),
    queryManagers(deps, node => !isAgentUp(node)),
  ])
  return { problems: [...problems, ...slowDiskProblems(managers)], routes }
}

export async function leaderProblems(deps: ControlDeps): Promise<readonly Problem[]> {
  const { id } = deps.store.view(tx => tx.cluster())
  const { leader, oneSuffices } = deps.raft?.status() ?? {}
  // With etcd, reads succeed without a leader.
  if (oneSuffices && !leader) return [noLeaderProblem(deps)]
  const facts = await leaderFacts(deps)
  const finding = facts && writeFinding(facts)
  return finding ? [clusterProblem(id, finding)] : []
}

/** Returns the problems that this manager knows of, without waiting for another manager. */
export async function knownProblems(deps: ControlDeps): Promise<readonly Problem[]> {
  const { raftId, leader } = deps.raft?.status() ?? {}
  if (deps.raft && !leader) return [noLeaderProblem(deps)]
  const ofLeader = leader === raftId ? await leaderProblems(deps) : []
  return [...ofLeader, ...(await currentProblems(deps)).problems]
}

function noLeaderProblem(
  { store, raft }: ControlDeps,
  managers: readonly ManagerReport[] = [],
): Problem {
  const { trouble = '', oneSuffices } = raft?.status() ?? {}
  const { id } = store.view(tx => tx.cluster())
  return clusterProblem(id, { ...noLeaderFinding(oneSuffices, managers), output: [trouble] })
}

async function confirmsState({ current }: ControlDeps): Promise<boolean> {
  try {
    await current?.()
    return true
  } catch {
    return false
  }
}

/** Queries the Raft members. While there is a leader, it does not wait for hosts that are down. */
async function queryManagers(
  { store, raft, clock }: ControlDeps,
  isDown = ({ status }: Node): boolean => status?.state === NodeState.DOWN,
): Promise<readonly ManagerReport[]> {
  if (!raft) return []
  const { raftId, leader, peers, oneSuffices } = raft.status()
  if (oneSuffices) return []
  const down = store.view(tx => tx.list('node')).filter(node => node.manager && isDown(node))
  const query = async (peer: RaftPeerStatus): Promise<ManagerFacts> => {
    if (peer.raftId === raftId) return raft.facts()
    if (leader && down.some(({ manager }) => manager?.raftId === peer.raftId))
      throw new StatusError('Unavailable', 'its node is down')
    return raft.fetchFacts(peer.address)
  }
  return managerReports(store, peers, peer => withTimeout(clock, REPORT_MS, 'status', query(peer)))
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

function visibleRisks(tx: ReadTx, user: Principal, hostLoss: HostLoss): HostLoss {
  const isShown = (serviceId: string): boolean => {
    const service = tx.get('service', serviceId)
    return service !== undefined && mayView(tx, user, 'service', service)
  }
  return {
    ...hostLoss,
    risks: hostLoss.risks.filter(({ serviceId }) => isShown(serviceId)),
    crowdedGroups: hostLoss.crowdedGroups.filter(({ serviceIds }) => serviceIds.every(isShown)),
  }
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

// Builds the components that exist only while a manager is the leader.
import { alertDelivery } from './alerts/delivery.ts'
import { AlertLoop, type CurrentProblems } from './alerts/loop.ts'
import type { Addresses } from './allocator/addresses.ts'
import { clusterBackups } from './cluster-backup/loop.ts'
import { acmeCertificates } from './certificates/acme/loop.ts'
import type { AttemptHistory } from './git/history/history.ts'
import { type GitLinks, gitLinks } from './git/links.ts'
import type { Dispatcher } from './nodes/dispatcher/dispatcher.ts'
import type { OpenStream } from './nodes/dispatcher/streams.ts'
import { ContentKeeper } from './images/loop.ts'
import { type LeaderDeps, type LeaderLoop, loopDeps } from './controller/loop.ts'
import { leaderLoops } from './leader-loops.ts'
import { RoleLoop, type RaftGroup } from './nodes/role/loop.ts'
import type { ManagerGroupMember } from './state/group.ts'
import { HostLossAdvisor } from './workloads/host-loss/advisor.ts'
import type { OneOffCleaner } from './workloads/one-off/loop.ts'
import type { OutboundClients } from './drill/clients.ts'
import { isDrill } from '../services/node/drill.ts'
import type { BackupQueue } from './data/volumes/backup/loop.ts'

export interface LeaderTerm {
  readonly number: number
  readonly dispatcher: Dispatcher
  readonly addresses: Addresses
  readonly oneOffs: OneOffCleaner
  readonly backups: BackupQueue
  readonly role: RoleLoop
  readonly alerts: AlertLoop
  readonly git: GitLinks | undefined
  readonly hostLoss: HostLossAdvisor
  readonly loops: readonly LeaderLoop[]
}

interface TermOptions extends Omit<LeaderDeps, 'store'>, OutboundClients {
  readonly problems: () => Promise<CurrentProblems>
  readonly gitHistory?: AttemptHistory | undefined
}

/** The caller starts and stops the loops. */
export function leaderTerm(
  number: number,
  member: ManagerGroupMember,
  options: TermOptions,
): LeaderTerm {
  const { clock, random, registry, log, isReachable, problems, gitHistory } = options
  // In a drill, the loops that need these clients could only report failures.
  const clients: OutboundClients = member.store.view(isDrill) ? {} : options
  const { save, internet, alerts } = clients
  const deps: LeaderDeps = {
    store: member.store,
    clock,
    random,
    registry,
    isReachable,
    readGreeting: options.readGreeting,
    confirmLeadership: () => member.readIndex(),
    oneSuffices: member.status().oneSuffices,
    log,
  }
  const { loops, dispatcher, addresses, oneOffs, backups } = leaderLoops(deps)
  const role = new RoleLoop(loopDeps(deps), raftGroup(member))
  const openStream: OpenStream = (nodeId, request) => dispatcher.openStream(nodeId, request)
  const current = (): Promise<void> => member.readIndex()
  const content = new ContentKeeper({ ...loopDeps(deps), openStream, current })
  const alertLoop = new AlertLoop(loopDeps(deps), problems)
  const git = clients.git && gitLinks({ ...loopDeps(deps), gitHistory }, clients.git, internet)
  const optional = [
    alerts && alertLoop,
    alerts && alertDelivery({ ...loopDeps(deps), alerts }),
    save && clusterBackups(loopDeps(deps), save),
    internet && acmeCertificates({ ...loopDeps(deps), internet, openStream }),
    ...(git?.loops ?? []),
  ]
  return {
    number,
    dispatcher,
    oneOffs,
    backups,
    addresses,
    role,
    alerts: alertLoop,
    git,
    hostLoss: new HostLossAdvisor({ ...deps, addresses, onlyCopies: () => content.onlyCopies() }),
    loops: [...loops, role, content, ...optional.filter(loop => loop !== undefined)],
  }
}

function raftGroup(group: ManagerGroupMember): RaftGroup {
  return {
    members: () => {
      const { members, leader, peers } = group.status()
      return members.map(member => ({
        ...member,
        leader: member.id === leader,
        lastContactMs:
          member.id === leader ? 0 : peers.find(peer => peer.id === member.id)?.lastContactMs,
      }))
    },
    remove: id => group.leave(id),
    transferLeadership: () => group.transferLeadership(),
  }
}

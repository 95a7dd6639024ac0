// Builds the components that exist only while a manager is the leader.
import { alertDelivery } from './alerts/delivery.ts'
import { AlertLoop, type CurrentProblems } from './alerts/loop.ts'
import type { AlertTransport } from './alerts/send.ts'
import type { Addresses } from './allocator/addresses.ts'
import { clusterBackups, type SaveState } from './data/backups/loop.ts'
import { acmeCertificates } from './certificates/acme/loop.ts'
import type { InternetClient } from './certificates/internet.ts'
import { type GitLinks, gitLinks } from './git/links.ts'
import type { GitRunner } from './git/runner.ts'
import type { Dispatcher } from './nodes/dispatcher/dispatcher.ts'
import type { OpenStream } from './nodes/dispatcher/streams.ts'
import { ContentKeeper } from './nodes/content/loop.ts'
import { type LeaderDeps, type LeaderLoop, loopDeps } from './loops/loop.ts'
import { leaderLoops } from './leader-loops.ts'
import { RoleLoop, type RaftGroup } from './nodes/role/loop.ts'
import type { ManagerGroupMember } from './state/group.ts'
import { HostLossAdvisor } from './workloads/host-loss/advisor.ts'
import type { OneOffCleaner } from './workloads/one-off/loop.ts'

export interface LeaderTerm {
  readonly number: number
  readonly dispatcher: Dispatcher
  readonly addresses: Addresses
  readonly oneOffs: OneOffCleaner
  readonly role: RoleLoop
  readonly alerts: AlertLoop
  readonly git: GitLinks | undefined
  readonly hostLoss: HostLossAdvisor
  readonly loops: readonly LeaderLoop[]
}

interface TermOptions extends Omit<LeaderDeps, 'store'> {
  readonly save?: SaveState
  readonly internet?: InternetClient | undefined
  readonly alerts?: AlertTransport | undefined
  readonly git?: GitRunner | undefined
  readonly problems: () => Promise<CurrentProblems>
}

/** The caller starts and stops the loops. */
export function leaderTerm(
  number: number,
  member: ManagerGroupMember,
  options: TermOptions,
): LeaderTerm {
  const { clock, random, registry, log, isReachable, save, internet, alerts, problems } = options
  const deps: LeaderDeps = {
    store: member.store,
    clock,
    random,
    registry,
    isReachable,
    confirmLeadership: () => member.readIndex(),
    oneSuffices: member.status().oneSuffices,
    log,
  }
  const { loops, dispatcher, addresses, oneOffs } = leaderLoops(deps)
  const role = new RoleLoop(loopDeps(deps), raftGroup(member))
  const openStream: OpenStream = (nodeId, request) => dispatcher.openStream(nodeId, request)
  const current = (): Promise<void> => member.readIndex()
  const content = new ContentKeeper({ ...loopDeps(deps), openStream, current })
  const alertLoop = new AlertLoop(loopDeps(deps), problems)
  const git = options.git && gitLinks(loopDeps(deps), options.git, internet)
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

// Joins a cluster, either as a new node or under this host's previous node ID.
import { networkInterfaces } from 'node:os'
import { joinCluster } from '../../agent/identity/join.ts'
import {
  formerNodeOf,
  loadReturnKey,
  removeReturnKey,
  saveReturnKey,
} from '../../agent/identity/return-key.ts'
import { NodeRole, type JoinRequest, type JoinResponse } from '../../proto/index.ts'
import { splitAddress, withPort } from '../../runtime/address.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { observedNat } from '../host/nat.ts'
import type { Membership } from '../member/membership.ts'
import type { CurrentMembership } from './current.ts'
import { nodeAddresses } from './entering.ts'
import { Preflight } from './preflight.ts'
import { volumeNames } from './previous-node.ts'

const JOIN_LIMIT_MS = 60_000

/**
 * Joins the cluster that the join token belongs to. With `rejoin`, the node may already be a
 * member. In that case it keeps its containers, and nothing changes unless the managers accept the
 * request.
 * @throws StatusError FailedPrecondition if the node is already part of a cluster; see also
 * joinCluster()
 */
export async function join(
  current: CurrentMembership,
  request: JoinRequest,
): Promise<JoinResponse> {
  const { log, clock, fs, config } = current.deps
  const member = request.rejoin ? current.membership : undefined
  if (!member)
    current.requireNoCluster(
      'leave it with "skein swarm leave", or add --rejoin to return to a restored cluster and keep the containers',
    )
  const { place, foreign } = nodeAddresses(current.deps, request)
  const { port } = splitAddress(place.managers[0])
  const addresses = request.addresses.map(text => withPort(text, port))
  const session = member?.working?.agent.status()
  if (session?.connected && addresses.some(address => session.managers.includes(address))) {
    throw new StatusError(
      'FailedPrecondition',
      `this node is already connected to the manager at ${session.address} and does not need to rejoin`,
    )
  }
  const preflight = new Preflight(current.deps, request.skipChecks)
  await preflight.checkHost()
  const former = member
    ? await formerNodeOf(member.identity)
    : await loadReturnKey(fs, config.dataDir)
  const { token, availability } = request
  const volumes = await volumeNames(current.deps)
  const work = member?.working?.agent.work()
  await using probed = new AsyncDisposableStack()
  const { identity, address, leader, returned, notice, warnings } = await joinCluster({
    addresses,
    token,
    availability,
    activates: request.activates === true,
    log,
    network: await preflight.network(place, probed),
    onReached: (manager, seenAs) => {
      const hasDataPath = request.dataPathAddress !== ''
      const view = { manager, seenAs, hasDataPath }
      return preflight.checkManager(manager, observedNat(foreign, view, networkInterfaces()))
    },
    host: { clock, former, hostname: config.hostname, rejoin: member !== undefined, volumes, work },
  })
  // The tunnel needs the port on which the host responded to the probe.
  await probed.disposeAsync()
  const { nodeId, clusterId } = identity
  // Save the return key (used to rejoin as the same node) now, because the new certificate has
  // invalidated the previous key and the following steps may fail.
  if (returned) await saveReturnKey(fs, config.dataDir, identity)
  await current.end()
  await current.clearState({ keepTasks: member?.identity.nodeId === nodeId })
  await current.enterCluster(identity, { ...place, managers: [address] }, async membership => {
    await membership.enter(undefined, leader)
    await waitUntilJoined(membership, clock)
  })
  const isSameCluster = former?.clusterId === clusterId
  if (returned || isSameCluster) await removeReturnKey(fs, config.dataDir)
  const peerWait = current.membership?.working?.agent.status().peerWait
  return {
    nodeId,
    role: identity.role === 'manager' ? NodeRole.MANAGER : NodeRole.WORKER,
    manager: address,
    returned,
    notice,
    warnings: [...preflight.warnings, ...warnings, ...(peerWait ? [peerWait] : [])],
  }
}

/**
 * Resolves when the node has a session, or only waits for other nodes after a restore, and, if it
 * is a manager, has joined the Raft group.
 * @throws StatusError DeadlineExceeded
 */
async function waitUntilJoined(membership: Membership, clock: Clock): Promise<void> {
  const untilMs = clock.monotonic() + JOIN_LIMIT_MS
  for (;;) {
    const { joinError: refusal, managing, working } = membership
    const manager = managing?.manager
    const isMember = !manager || manager.isLeader() || manager.leaderAddress() !== undefined
    const session = working?.agent.status()
    if ((session?.connected || session?.peerWait) && isMember) return
    // This error is caused by the daemon's options, which cannot change while it is running, so
    // retrying is pointless.
    if (refusal?.code === 'InvalidArgument') throw refusal
    if (clock.monotonic() > untilMs) {
      throw new StatusError(
        'DeadlineExceeded',
        `the node certificate was issued, but no session with a manager was established within ${JOIN_LIMIT_MS / 1_000} s; check that this node and the managers can reach each other on the manager port, and see the daemon log${refusal ? `; last error: ${refusal.message}` : ''}`,
      )
    }
    await sleep(clock, 50)
  }
}

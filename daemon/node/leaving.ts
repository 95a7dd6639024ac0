import { HostFirewall } from '../../agent/network/host-firewall/host-firewall.ts'
import { removeBlocks } from '../../agent/network/nft/engine-chains.ts'
import { type Identity, loadIdentity } from '../../agent/identity/identity.ts'
import { saveReturnKey } from '../../agent/identity/return-key.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { removeProxy } from '../proxy/node-proxy.ts'
import { type CurrentMembership, notInCluster } from './current.ts'
import { leaveWarning } from './leave-warning.ts'

/**
 * Leaves the cluster and removes the containers of services and the cluster's state from this host.
 * The key that lets the host rejoin as the same node (the return key) is kept. A manager can only
 * leave with `force`.
 */
export async function leave(current: CurrentMembership, force: boolean): Promise<void> {
  const membership = current.membership
  if (!membership) return leaveBroken(current, force)
  if (membership.managing && !force) {
    const { store, member } = membership.managing.manager
    const nodes = store.view(tx => tx.list('node'))
    const { oneSuffices } = member.status()
    throw new StatusError(
      'FailedPrecondition',
      leaveWarning(membership.identity.nodeId, nodes, oneSuffices),
      { reason: 'needs-force' },
    )
  }
  const stayingTaskIds = await membership.announceLeaving(force)
  await current.end()
  await stopProxy(current)
  await keepReturnKey(current, async () => membership.identity)
  await membership.working?.clearEngine(stayingTaskIds).catch((error: unknown) =>
    current.deps.log.warn('failed to remove containers and networks after leaving the cluster', {
      error: messageOf(error),
    }),
  )
  await removeFirewallRules(current)
  await current.clearState()
}

async function stopProxy({ deps }: CurrentMembership): Promise<void> {
  await removeProxy(deps).catch((error: unknown) =>
    deps.log.warn('failed to stop the proxy after leaving the cluster', {
      error: messageOf(error),
    }),
  )
}

/** Removes the rules that Skein has added to the host's firewall and to the engine's chains. */
async function removeFirewallRules({ deps }: CurrentMembership): Promise<void> {
  const removals = [new HostFirewall(deps).remove(), removeBlocks(deps.commands)]
  for (const result of await Promise.allSettled(removals))
    if (result.status === 'rejected')
      deps.log.warn('failed to remove firewall rules after leaving the cluster', {
        error: messageOf(result.reason),
      })
}

/**
 * Tries to save the key that lets this host rejoin as the same node (the return key). Failures are
 * tolerated, because a locked or corrupt identity or a full disk must not prevent the node from
 * leaving.
 */
async function keepReturnKey(
  { deps: { fs, config, log } }: CurrentMembership,
  read: () => Promise<Identity | undefined>,
): Promise<void> {
  try {
    const identity = await read()
    if (identity) await saveReturnKey(fs, config.dataDir, identity)
  } catch (error) {
    log.warn('failed to save the return key; this host will join as a new node next time', {
      error: messageOf(error),
    })
  }
}

async function leaveBroken(current: CurrentMembership, force: boolean): Promise<void> {
  if (current.error === undefined) throw notInCluster()
  if (force) {
    await keepReturnKey(current, () => loadIdentity(current.deps.fs, current.identityDir()))
    await stopProxy(current)
    await removeFirewallRules(current)
    return current.clearState()
  }
  throw new StatusError('FailedPrecondition', `${current.error}; use --force to leave anyway`, {
    reason: 'needs-force',
  })
}

// Makes sure that a container which replaces another one does not start with the same addresses
// while the other one may still use them.
import { StatusError } from '../../../runtime/errors.ts'
import { isDesired } from '../../../services/task/task.ts'
import { ensureGateway } from '../../allocator/gateways.ts'
import { attachmentOf } from '../../allocator/tasks.ts'
import { addressRivals, sharedNetworkIds } from '../../workloads/containers/replaced-addresses.ts'
import type { ControlDeps } from '../deps.ts'
import { untilTrue } from '../watch/until.ts'

/** How long the node of a removed container has to report that the container has stopped. */
const REPORT_LIMIT_MS = 5_000

/**
 * Replaces each of the task's addresses that another container may still use.
 * @throws StatusError ResourceExhausted if such an address is static, or no other one is free
 */
export async function claimAddresses(deps: ControlDeps, taskId: string): Promise<void> {
  await untilTrue(deps, REPORT_LIMIT_MS, () => {
    const rivals = deps.store.view(tx => addressRivals(tx, tx.resolve('task', taskId)))
    return rivals.length === 0 || rivals.some(isDesired)
  })
  await addressPools(deps).exclusive(allocation =>
    deps.store.update(tx => {
      allocation.begin()
      const task = tx.resolve('task', taskId)
      const shared = addressRivals(tx, task).flatMap(rival => sharedNetworkIds(task, rival))
      // The task leaves its group, so the allocator treats those containers like any others.
      const alone = { ...task, addressGroup: task.id, networks: [] }
      const networks = task.networks.map(before => {
        const wanted = task.spec?.networks.find(({ target }) => target === before.networkId)
        if (!wanted || !shared.includes(before.networkId)) return before
        const attachment = attachmentOf(tx, allocation, alone, wanted) ?? before
        if (task.nodeId !== '') ensureGateway(tx, allocation, attachment, task.nodeId)
        return attachment
      })
      tx.update('task', { ...alone, networks })
    }),
  )
}

export function addressPools({
  addresses,
}: ControlDeps): ReturnType<NonNullable<ControlDeps['addresses']>> {
  if (addresses) return addresses()
  throw new StatusError('Unavailable', 'this manager cannot assign IP addresses')
}

// Checks that a node resolves the names of running members to the addresses that they have.
import { answer, nameTables } from '../../agent/network/dns/answer.ts'
import { type NetworkTable, type Service, type Task, TaskState } from '../../proto/index.ts'
import { seededRandom } from '../../runtime/random.ts'
import { isDesired, observedState, taskName } from '../../services/task/task.ts'

export function misresolvedMember(
  nodeId: string,
  table: NetworkTable,
  tasks: readonly Task[],
  services: ReadonlyMap<string, Service>,
): string | undefined {
  const { networkId, gateways } = table
  const source = gateways.find(each => each.nodeId === nodeId)?.address ?? ''
  for (const task of tasks) {
    const all = services.get(task.serviceId)?.identities?.addresses ?? []
    const kept = all.find(each => each.slot === task.slot && each.networkId === networkId)
    const address = task.networks.find(each => each.networkId === networkId)?.address
    if (!kept || !address || !isDesired(task) || observedState(task) !== TaskState.RUNNING) continue
    const group = table.services.find(each => each.serviceId === task.serviceId)?.group
    if (!group?.members.some(member => member.address === address))
      return `${nodeId}: does not list member ${taskName(task)} at ${address}`
    const name = group.replicated ? taskName(task) : task.serviceName
    const found = answer({ name, type: 'A' }, source, nameTables(nodeId, [table]), seededRandom(1))
    if (found.kind !== 'addresses' || found.addresses.join() !== address)
      return `${nodeId}: does not resolve ${name} to ${address}`
  }
  return undefined
}

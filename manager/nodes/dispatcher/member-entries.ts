// Lists a group's members in the endpoint tables, whether or not they have a task.
// @see docs/design/groups.md#identity
import { make } from '../../../proto/codec.ts'
import { type GroupEntry, type Service, v1 } from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { groupSettings } from '../../../services/group/settings.ts'
import { memberAddresses } from '../../../services/task/identity.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { keptHostname } from '../../allocator/hostnames.ts'

/** Template fields that differ between the tasks of a slot. */
const TASK_FIELD = /\.Node\b|\.Task\.(?:ID|Name)\b/

/** Returns the service's members by network ID. */
export const groupEntries = memoized((service: Service): ReadonlyMap<string, GroupEntry> => {
  const { name } = groupSettings(service.spec)
  const replicas = (service.spec && maxReplicas(service.spec)) ?? 1
  const entries = new Map<string, GroupEntry>()
  for (const [networkId, all] of Map.groupBy(memberAddresses(service), each => each.networkId))
    entries.set(networkId, {
      id: name && service.owner ? `${service.owner}/${name}` : service.id,
      replicated: Math.max(replicas, all.length) > 1,
      members: all.map(({ slot, address, ipv6Address }) => {
        const names = [`${nameOf(service)}.${slot}`, hostnameOf(service, slot)].filter(Boolean)
        return { address, ipv6Address, names }
      }),
    })
  return entries
})

function hostnameOf(service: Service, slot: number): string {
  const spec = effectiveService(service).spec ?? service.spec
  const hostname = spec?.task?.container?.hostname ?? ''
  if (hostname === '') return keptHostname(service, { slot, nodeId: '' }) ?? ''
  if (TASK_FIELD.test(hostname)) return ''
  const task = make(v1.Task, {
    serviceId: service.id,
    serviceName: nameOf(service),
    serviceLabels: spec?.annotations?.labels ?? {},
    slot,
    spec: { container: { hostname } },
  })
  try {
    return expandTask(task, make(v1.Node, {})).container?.hostname ?? ''
  } catch {
    // The agent reports an invalid template when it rejects the task.
    return ''
  }
}

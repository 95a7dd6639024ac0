// Decides which aliases lead to a service while it takes over from a pruned one.
// @see docs/design/handover.md#names
import type { Service } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'

export function aliasesOn(tx: ReadTx, service: Service, networkId: string): readonly string[] {
  const declared = (each: Service): readonly string[] =>
    effectiveService(each).spec?.task?.networks.find(({ target }) => target === networkId)
      ?.aliases ?? []
  if (service.predecessors.length === 0) return declared(service)
  const serving = service.predecessors
    .flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
    .flatMap(declared)
  const taken = tx
    .list('service')
    .filter(each => storedOwner(each) === storedOwner(service))
    .flatMap(each => [nameOf(each), ...declared(each)])
  const inherited = service.predecessors
    .filter(({ serviceId }) => !tx.get('service', serviceId))
    .flatMap(({ aliases }) => aliases)
    .flatMap(each => (each.networkId === networkId && !taken.includes(each.name) ? each.name : []))
  return [...declared(service).filter(name => !serving.includes(name)), ...inherited]
}

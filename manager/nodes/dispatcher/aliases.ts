// Decides which aliases lead to a service after it or one of its aliases was renamed.
// @see docs/design/handover.md#names
import type { NetworkAttachmentSpec, Service } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** A service has its aliases even before its first task, or another stack's would be found. */
export function namedAttachments(service: Service): readonly NetworkAttachmentSpec[] {
  const spec = effectiveService(service).spec ?? service.spec
  return spec?.task?.networks.filter(({ aliases }) => aliases.length > 0) ?? []
}

export function aliasesOn(tx: ReadTx, service: Service, networkId: string): readonly string[] {
  const declared = (each: Service): readonly string[] =>
    namedAttachments(each).find(({ target }) => target === networkId)?.aliases ?? []
  if (service.predecessors.length + service.formerAliases.length === 0) return declared(service)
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
    .concat(service.formerAliases)
    .flatMap(each => (each.networkId === networkId && !taken.includes(each.name) ? each.name : []))
  return [...declared(service).filter(name => !serving.includes(name)), ...inherited]
}

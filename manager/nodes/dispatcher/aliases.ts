// Decides which aliases lead to a service after it or one of its aliases was renamed.
// @see docs/design/handover.md#names
import type {
  EndpointEntry,
  NetworkAttachmentSpec,
  NetworkTable,
  Service,
  ServiceEntry,
} from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** A service has its aliases even before its first task, or another stack's would be found. */
export function namedAttachments(service: Service): readonly NetworkAttachmentSpec[] {
  const spec = effectiveService(service).spec ?? service.spec
  return spec?.task?.networks.filter(({ aliases }) => aliases.length > 0) ?? []
}

/** Holds "OWNER NAME" for each service, and "OWNER ALIAS NETWORK" for each of its aliases. */
const declaredNames = memoized((services: readonly Service[]): ReadonlySet<string> => {
  const namesOf = (service: Service): readonly string[] => [
    nameOf(service),
    ...namedAttachments(service).flatMap(it => it.aliases.map(alias => `${alias} ${it.target}`)),
  ]
  return new Set(services.flatMap(it => namesOf(it).map(name => `${storedOwner(it)} ${name}`)))
})

/**
 * Returns the names of the stacks whose services on one network reserve all of them. They matter
 * only where a lookup can find another project, so a stack's private networks do not repeat them.
 */
export function stackNamesOn(
  tx: ReadTx,
  services: readonly ServiceEntry[],
  endpoints: readonly EndpointEntry[],
): NetworkTable['stackNames'] {
  const projects = new Set(services.flatMap(it => (it.reservesStackNames ? it.project : [])))
  return [...projects]
    .filter(project => [services, endpoints].some(all => all.some(it => it.project !== project)))
    .map(project => ({ project, names: namesOfStack(tx, project) }))
}

function namesOfStack(tx: ReadTx, owner: string): readonly string[] {
  const services = tx.list('service')
  const known = stackNames(services).get(owner)
  if (known) return known
  const own = services.filter(each => storedOwner(each) === owner)
  const declared = own
    .flatMap(({ spec }) => spec?.task?.networks.flatMap(({ aliases }) => aliases) ?? [])
    .filter(name => !name.includes('.'))
    .map(name => name.toLowerCase())
  const former = tx.byName('stack', owner)[0]?.formerNames ?? []
  const names = [
    ...new Set([...declared, ...former, ...own.flatMap(it => it.reservedNames)]),
  ].sort()
  stackNames(services).set(owner, names)
  return names
}

const stackNames = memoized<readonly Service[], Map<string, readonly string[]>>(() => new Map())

export function aliasesOn(tx: ReadTx, service: Service, networkId: string): readonly string[] {
  const declared = (each: Service): readonly string[] =>
    namedAttachments(each).find(({ target }) => target === networkId)?.aliases ?? []
  // Only 0.5 set `formerAliases`. Clients resolve them until the service's next update.
  if (service.predecessors.length + service.formerAliases.length === 0) return declared(service)
  const serving = service.predecessors
    .flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
    .filter(({ retiring }) => retiring)
    .flatMap(declared)
  const taken = declaredNames(tx.list('service'))
  const isTaken = (name: string): boolean =>
    [name, `${name} ${networkId}`].some(key => taken.has(`${storedOwner(service)} ${key}`))
  const inherited = service.predecessors
    .filter(({ serviceId }) => !tx.get('service', serviceId))
    .flatMap(({ aliases }) => aliases)
    .concat(service.formerAliases)
    .flatMap(each => (each.networkId === networkId && !isTaken(each.name) ? each.name : []))
  return [...declared(service).filter(name => !serving.includes(name)), ...inherited]
}

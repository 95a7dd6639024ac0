// Finds what a deploy gives to another service, by indexing what each service holds.
// @see docs/design/handover.md#holdings
import {
  type Mount,
  type Port,
  PortProtocol,
  type Service,
  type ServiceSpec,
} from '../../../../proto/index.ts'
import { addTo } from '../../../../runtime/collections.ts'
import { parentPaths } from '../../../../services/data/host-path.ts'
import { joinedService } from '../../../../services/service/joined.ts'
import { portKey, portsConflict } from '../../../../services/net/port.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { declaredAddresses } from '../../../allocator/held-addresses.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import { dataMounts, dataName } from '../../../data/mount-changes.ts'

/** If more services than this hold the same thing, such as a log directory, they are sharing it. */
const HOLDERS_MAX = 8

export interface Holding {
  /** `namespace` is the place of a container in the namespaces of another service. */
  readonly kind: 'route' | 'port' | 'address' | 'data' | 'namespace'
  /** Identifies it within its kind. For data, this is a path, which overlaps those below it. */
  readonly key: string
  /** For users, such as "port 8080". */
  readonly name: string
  readonly port?: Port
  readonly mount?: Mount
}

/** What passes from one service to another. */
export interface ServiceHandover {
  /** As it was before the deploy. */
  readonly from: Service
  readonly to: Service
  /** Pairs of a holding as `from` has held it, and as `to` declares it. */
  readonly holdings: readonly (readonly [Holding, Holding])[]
}

export interface RecordedHandover extends ServiceHandover {
  /** Whether the two cannot run together, so that `from` stops before `to` starts. */
  readonly stopsFirst: boolean
}

/** A service before and after a deploy. One that is new or undeclared lacks one of the two. */
export interface ServiceTransition {
  readonly before: Service | undefined
  readonly after: Service | undefined
  /** Whether it has a task without a node, which may be waiting for a port or an address. */
  readonly isWaiting?: boolean
  /** The services that still have something which it has declared before. */
  readonly awaitedIds?: readonly string[]
}

type HeldBy = readonly [Service, Holding]

export function findHandovers(services: readonly ServiceTransition[]): readonly ServiceHandover[] {
  const released = new Map<string, HeldBy[]>()
  for (const { before, after } of services)
    if (before)
      for (const holding of without(
        retainedHoldings(before),
        after ? holdingsOf(after, after.spec) : [],
      ))
        for (const key of indexKeys(holding)) addTo(released, key, [before, holding])
  if (released.size === 0) return []
  const turns = new Map<string, number>()
  // Pairing each of many holders with each successor would store a record for every pair.
  const holdersAt = (key: string): readonly HeldBy[] => {
    const holders = released.get(key) ?? []
    if (holders.length <= HOLDERS_MAX) return holders
    const turn = turns.get(key) ?? 0
    turns.set(key, (turn + 1) % holders.length)
    return holders.slice(turn, turn + 1)
  }
  return services.flatMap(({ before, after: to, isWaiting, awaitedIds = [] }) => {
    if (!to) return []
    // After a rename without --prune, both services declare a port or address, but the new one is
    // still waiting for it. It must count as new, so that a deploy with --prune hands it over.
    const had = (before && !before.retiring ? holdingsOf(before, before.spec) : []).filter(
      ({ kind }) => !isWaiting || (kind !== 'port' && kind !== 'address'),
    )
    const found = new Map<Service, (readonly [Holding, Holding])[]>()
    const isNew = absentFrom(had)
    for (const wanted of [...holdingsOf(to, to.spec), ...(before ? [] : returnedVolumes(to))]) {
      const passesFrom = ({ id }: Service): boolean =>
        id !== to.id && (isNew(wanted) || (awaitedIds.includes(id) && isUnshared(wanted)))
      if (!isNew(wanted) && awaitedIds.length === 0) continue
      for (const [from, held] of lookupKeys(wanted).flatMap(holdersAt))
        if (passesFrom(from) && overlap(held, wanted)) addTo(found, from, [held, wanted])
    }
    return [...found].map(([from, holdings]) => ({ from, to, holdings }))
  })
}

/** Another service may mount the anonymous volumes of one that a rollback re-creates by name. */
function returnedVolumes({ keptVolumes }: Service): readonly Holding[] {
  return (keptVolumes?.slots ?? [])
    .flatMap(({ volumes }) => Object.values(volumes))
    .map(key => ({ kind: 'data', key, name: `volume ${key}` }))
}

/** Routes and ports of the mesh pass while both services run, and have records of their own. */
function isUnshared({ kind, port }: Holding): boolean {
  return port ? !isMeshPort(port) : kind !== 'route'
}

/** Returns a function that lists what a service declares, and none of `services` does. */
export function unheldBy(services: readonly Service[]): (old: Service) => readonly Holding[] {
  const isUnheld = absentFrom(services.flatMap(each => holdingsOf(each, each.spec)))
  return old => holdingsOf(old, old.spec).filter(isUnheld)
}

/** Returns the locations of the data that passes as a whole, by the ID of its old holder. */
export function passedData(
  handovers: readonly ServiceHandover[],
): ReadonlyMap<string, readonly string[]> {
  const passed = new Map<string, string[]>()
  for (const { from, holdings } of handovers)
    for (const [held, wanted] of holdings)
      if (held.kind === 'data' && held.key === wanted.key) addTo(passed, from.id, held.key)
  return passed
}

/** Includes the holdings of earlier revisions that the service still runs or may return to. */
function retainedHoldings(service: Service): readonly Holding[] {
  const specs = new Set([effectiveService(service).spec, service.spec, service.workingSpec])
  const all = [...specs].flatMap(spec => holdingsOf(service, spec))
  return [...new Map(all.toReversed().map(each => [each.name, each])).values()].toReversed()
}

function holdingsOf(service: Service, spec: ServiceSpec | null): readonly Holding[] {
  const routes = (spec?.routes ?? [])
    .filter(({ redirectHost }) => redirectHost === '')
    .map(
      (route): Holding => ({ kind: 'route', key: routeId(route), name: `route ${routeId(route)}` }),
    )
  const ports = (spec?.endpoint?.ports ?? [])
    .filter(({ published }) => published !== 0)
    .map((port): Holding => ({ kind: 'port', key: `${portKey(port)}`, name: portName(port), port }))
  const addresses = (spec?.task?.networks ?? []).flatMap(({ target }) =>
    declaredAddresses({ ...service, spec }, target)
      .filter(Boolean)
      .map((ip): Holding => ({ kind: 'address', key: `${target} ${ip}`, name: `address ${ip}` })),
  )
  const data = dataMounts(spec)
    .filter(({ mount }) => !mount.readOnly || mount.volumeExclusive)
    .map(
      (each): Holding => ({
        kind: 'data',
        key: each.location,
        name: dataName(each),
        mount: each.mount,
      }),
    )
  const joined = [joinedService(spec?.task?.container) ?? []]
    .flat()
    .map((key): Holding => ({ kind: 'namespace', key, name: `the namespaces of ${key}` }))
  return [...routes, ...ports, ...addresses, ...data, ...joined]
}

function portName({ hostIp, published, protocol }: Port): string {
  return `port ${hostIp && `${hostIp}:`}${published}${PROTOCOL_SUFFIXES[protocol]}`
}

const PROTOCOL_SUFFIXES: Readonly<Record<PortProtocol, string>> = {
  [PortProtocol.TCP]: '',
  [PortProtocol.UDP]: '/udp',
  [PortProtocol.SCTP]: '/sctp',
}

function without(holdings: readonly Holding[], others: readonly Holding[]): readonly Holding[] {
  return holdings.filter(absentFrom(others))
}

function absentFrom(others: readonly Holding[]): (holding: Holding) => boolean {
  const index = new Map<string, Holding[]>()
  for (const other of others) for (const key of indexKeys(other)) addTo(index, key, other)
  return each => lookupKeys(each).every(key => !index.get(key)?.some(other => overlap(each, other)))
}

/** Compares two holdings that the index has matched. */
function overlap(a: Holding, b: Holding): boolean {
  return !a.port || !b.port || portsConflict(a.port, b.port)
}

function indexKeys(holding: Holding): readonly string[] {
  return [`${holding.kind} ${holding.key}`, ...parentsOf(holding).map(path => `below ${path}`)]
}

function lookupKeys(holding: Holding): readonly string[] {
  const { kind, key } = holding
  if (kind !== 'data') return [`${kind} ${key}`]
  return [`below ${key}`, ...[key, ...parentsOf(holding)].map(path => `data ${path}`)]
}

function parentsOf({ kind, key }: Holding): readonly string[] {
  return kind === 'data' ? parentPaths(key) : []
}

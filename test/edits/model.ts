// A small model of a Compose file, the rules that make it valid, and its text.
import { stringify } from 'yaml'

export interface ServiceModel {
  /** Selects the image's repository and the port on which its containers listen. */
  readonly program: number
  version: number
  setting: number
  replicas: number | 'global'
  order: 'start-first' | 'stop-first' | undefined
  hasHealthCheck: boolean
  isMember: boolean
  routes: string[]
  ports: Record<string, 'ingress' | 'host'>
  /** The last byte of the static address on each network, or 0. */
  networks: Record<string, number>
  volumes: Record<string, 'rw' | 'ro'>
  dependsOn: string[]
  /** The service whose network namespace this one joins. */
  joins: string | undefined
}

export interface NetworkModel {
  subnet: { readonly id: number; readonly prefix: number } | undefined
  attachable: boolean
  ipv6: boolean
}

export interface FileModel {
  readonly services: Record<string, ServiceModel>
  readonly networks: Record<string, NetworkModel>
  /** The number of each volume's NFS export, or 0 for a volume on a node. */
  readonly volumes: Record<string, number>
}

export const CRASHING_TAG = 'crash'

export const listeningPort = (image: string): number => 3000 + Number(/app(\d+)/.exec(image)?.[1])

export function aService(program: number, network: string): ServiceModel {
  return {
    program,
    version: 1,
    setting: 0,
    replicas: 1,
    order: undefined,
    hasHealthCheck: false,
    isMember: false,
    routes: [],
    ports: {},
    networks: { [network]: 0 },
    volumes: {},
    dependsOn: [],
    joins: undefined,
  }
}

/** Returns the routes and published ports, such as `port 8080`, with their services. */
export function entryPoints({ services }: FileModel): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(services).flatMap(([name, { routes, ports }]) => [
      ...routes.map(host => [`route ${host}`, name] as const),
      ...Object.keys(ports).map(port => [`port ${port}`, name] as const),
    ]),
  )
}

/** Whether the file can work on an empty cluster. The rules never concern the previous file. */
export function isValid(file: FileModel): boolean {
  const services = Object.values(file.services)
  const addresses = services.flatMap(({ networks }) =>
    Object.entries(networks).flatMap(([name, host]) => (host ? `${name} ${host}` : [])),
  )
  return (
    services.length >= 3 &&
    services.length <= 6 &&
    new Set(addresses).size === addresses.length &&
    services.every(service => isValidService(service, file)) &&
    Object.keys(file.services).every(name => !reaches(file, name, new Set()))
  )
}

function isValidService(service: ServiceModel, file: FileModel): boolean {
  const { replicas, networks, joins, routes, ports } = service
  const fixed = Object.keys(networks).filter(name => networks[name])
  if (fixed.some(name => replicas !== 1 || !file.networks[name]?.subnet)) return false
  if (service.isMember && replicas === 'global') return false
  if (joins === undefined) return true
  const target = file.services[joins]
  const isReachable = routes.length + Object.keys(ports).length + fixed.length > 0
  return !isReachable && replicas === 1 && target?.replicas === 1 && target.joins === undefined
}

/** Whether the service's dependencies lead to one of `path`, or back to the service. */
function reaches(file: FileModel, name: string, path: ReadonlySet<string>): boolean {
  if (path.has(name)) return true
  const { dependsOn = [], joins } = file.services[name] ?? {}
  return dependsOn.concat(joins ?? []).some(next => reaches(file, next, new Set([...path, name])))
}

/** @param crashing a service that gets an image whose containers exit */
export function composeText(file: FileModel, crashing?: string): string {
  const services = mapValues(file.services, (service, name) =>
    serviceKeys(service, file, name === crashing ? CRASHING_TAG : `1.0.${service.version}`),
  )
  const networks = mapValues(file.networks, ({ subnet, attachable, ipv6 }) => ({
    attachable: attachable || undefined,
    enable_ipv6: ipv6 || undefined,
    ipam: subnet && { config: [{ subnet: `172.30.${subnet.id}.0/${subnet.prefix}` }] },
  }))
  const volumes = mapValues(file.volumes, (id, name) => ({
    driver_opts: id ? { type: 'nfs', o: 'addr=nfs.test', device: `:/${name}/${id}` } : undefined,
  }))
  return stringify({ services, networks, volumes: unlessEmpty(volumes) })
}

function serviceKeys(service: ServiceModel, file: FileModel, tag: string): object {
  const { replicas, order, joins } = service
  const image = `app${service.program}:${tag}`
  const target = listeningPort(image)
  const networks = mapValues(service.networks, (host, name) =>
    host ? { ipv4_address: `172.30.${file.networks[name]?.subnet?.id}.${host}` } : {},
  )
  const ports = Object.entries(service.ports).map(([published, mode]) =>
    mode === 'host' ? { published: Number(published), target, mode } : `${published}:${target}`,
  )
  return {
    image,
    environment: service.setting ? { SETTING: service.setting } : undefined,
    healthcheck: service.hasHealthCheck ? { test: ['CMD', 'check'], interval: '2s' } : undefined,
    ...(joins ? { network_mode: `service:${joins}` } : { networks }),
    ports: unlessEmpty(ports),
    volumes: unlessEmpty(Object.entries(service.volumes).map(([v, mode]) => `${v}:/${v}:${mode}`)),
    depends_on: unlessEmpty(service.dependsOn),
    deploy: unlessEmpty({
      ...(replicas === 'global' ? { mode: replicas } : replicas !== 1 && { replicas }),
      update_config: order && { order },
    }),
    'x-skein': unlessEmpty({
      routes: unlessEmpty(service.routes.map(host => `${host}:${target},tls=off`)),
      group: service.isMember ? 'peers' : undefined,
      volumes: unlessEmpty(sharingOf(service, file)),
    }),
  }
}

const writtenVolumes = ({ volumes }: ServiceModel): readonly string[] =>
  Object.keys(volumes).filter(name => volumes[name] === 'rw')

/** Every other version of a sole start-first replica declares that two may share its volumes. */
function sharesData({ replicas, order, isMember, version }: ServiceModel): boolean {
  return replicas === 1 && order === 'start-first' && !isMember && version % 2 === 0
}

/** Whether the file lets two versions of the service write to the volume at once. */
export function declaresOverlap(file: FileModel, name: string, volume: string): boolean {
  const service = file.services[name]
  if (service?.order !== 'start-first') return false
  const [sharing, written] = [sharingOf(service, file), writtenVolumes(service)]
  return written.includes(volume) && written.every(each => sharing[each]?.shared)
}

/** Replicas have to say whether they share a local volume that only they mount. */
function sharingOf(service: ServiceModel, file: FileModel): Record<string, { shared: boolean }> {
  const { replicas, ports, volumes, isMember } = service
  if (sharesData(service))
    return Object.fromEntries(writtenVolumes(service).map(name => [name, { shared: true }]))
  if (replicas === 'global' || replicas < 2 || Object.values(ports).includes('host')) return {}
  const others = Object.values(file.services).filter(other => other !== service)
  const own = Object.keys(volumes).filter(
    name => volumes[name] === 'rw' && !file.volumes[name] && !others.some(it => it.volumes[name]),
  )
  return Object.fromEntries(own.map(name => [name, { shared: !isMember }]))
}

function mapValues<T>(
  record: Readonly<Record<string, T>>,
  map: (value: T, key: string) => object,
): Record<string, object> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]))
}

function unlessEmpty<T extends object>(value: T): T | undefined {
  return Object.values(value).some(each => each !== undefined) ? value : undefined
}

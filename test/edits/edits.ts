// The edits that users make to a Compose file. An edit may leave the file unchanged or invalid, and
// the generator then tries another one.
import { type Random, randomBelow } from '../../runtime/random.ts'
import { aService, type FileModel, type NetworkModel, type ServiceModel } from './model.ts'

/** A copy of the file, and the randomly chosen objects that an edit may change. */
export interface Draft {
  readonly file: FileModel
  readonly random: Random
  /** A number that no earlier edit has used. */
  readonly id: number
  readonly name: string
  readonly service: ServiceModel
  readonly otherName: string
  readonly other: ServiceModel
  readonly networkName: string
  readonly network: NetworkModel
}

export const pick = <T>(random: Random, values: readonly T[]): T =>
  values[randomBelow(random, values.length)] as T

export const EDITS: Readonly<Record<string, (draft: Draft) => unknown>> = {
  image: ({ service }) => service.version++,
  environment: ({ service }) => service.setting++,
  replicas: ({ service, random }) => (service.replicas = pick(random, [1, 2, 3])),
  mode: ({ service }) => (service.replicas = service.replicas === 'global' ? 1 : 'global'),
  'update order': ({ service, random }) =>
    (service.order = pick(random, ['start-first', 'stop-first', undefined] as const)),
  'health check': ({ service }) => (service.hasHealthCheck = !service.hasHealthCheck),
  group: ({ service, other }) => (service.isMember = other.isMember = !service.isMember),
  depends_on: ({ service, otherName }) =>
    (service.dependsOn = service.dependsOn.includes(otherName) ? [] : [otherName]),
  namespace: ({ service, otherName }) => (service.joins = service.joins ? undefined : otherName),

  'add service': ({ file, id, networkName }) =>
    (file.services[`s${id}`] = aService(id, networkName)),
  'remove service': ({ file, name }) => replaceService(file, name, undefined),
  'rename service': ({ file, name, id }) => replaceService(file, name, `s${id}`),
  'proxy in front': putProxyInFront,

  'add route': ({ service, id }) => service.routes.push(`r${id}.example.com`),
  'remove route': ({ service }) => service.routes.pop(),
  'move route': ({ service, other }) => other.routes.push(...service.routes.splice(0, 1)),
  'swap routes': ({ service, other }) => swap(service, other, 'routes'),

  'add mesh port': ({ service, id }) => (service.ports[8000 + id] = 'ingress'),
  'add host port': ({ service, id }) => (service.ports[8000 + id] = 'host'),
  'remove port': ({ service }) => moveFirst(service.ports, {}),
  'move port': ({ service, other }) => moveFirst(service.ports, other.ports),
  'swap ports': ({ service, other }) => swap(service, other, 'ports'),
  'port mode': ({ service: { ports } }) => {
    for (const port of Object.keys(ports)) ports[port] = ports[port] === 'host' ? 'ingress' : 'host'
  },

  'add volume': ({ file, service, id, random }) => {
    file.volumes[`v${id}`] = pick(random, [0, 0, id])
    service.volumes[`v${id}`] = 'rw'
  },
  'remove volume': ({ service }) => moveFirst(service.volumes, {}),
  'move volume': ({ service, other }) => moveFirst(service.volumes, other.volumes),
  'share volume': ({ service, other, random }) => {
    for (const name of Object.keys(service.volumes).slice(0, 1))
      other.volumes[name] = pick(random, ['rw', 'ro'] as const)
  },
  driver_opts: ({ file, service, id }) => {
    for (const name of Object.keys(service.volumes)) file.volumes[name] &&= id
  },

  'add network': ({ file, service, other, id }) => {
    file.networks[`n${id}`] = { subnet: undefined, attachable: false, ipv6: false }
    service.networks[`n${id}`] = other.networks[`n${id}`] = 0
  },
  'rename network': renameNetwork,
  attachable: ({ network }) => (network.attachable = !network.attachable),
  IPv6: ({ network }) => (network.ipv6 = !network.ipv6),
  subnet: ({ network, id }) => (network.subnet = { id, prefix: 24 }),
  'subnet size': ({ network }) =>
    (network.subnet &&= { ...network.subnet, prefix: network.subnet.prefix === 24 ? 25 : 24 }),
  // The lowest addresses are the ones that virtual IPs and tasks happen to have.
  'static address': ({ service, networkName, random }) =>
    (service.networks[networkName] = pick(random, [0, 2, 3, 4, 5, 6, 100])),
  'swap addresses': ({ service, other }) => swap(service, other, 'networks'),
}

/** Renames or removes a service, also where others refer to it. */
function replaceService({ services }: FileModel, name: string, next: string | undefined): void {
  if (next) services[next] = services[name] as ServiceModel
  delete services[name]
  for (const service of Object.values(services)) {
    service.dependsOn = service.dependsOn.flatMap(each => (each === name ? (next ?? []) : each))
    if (service.joins === name) service.joins = next
  }
}

function putProxyInFront({ file, name, service, id, random, networkName }: Draft): void {
  const { routes, ports } = service
  if (routes.length + Object.keys(ports).length === 0) return
  const dependsOn = pick(random, [[], [name]])
  file.services[`s${id}`] = { ...aService(id, networkName), routes, ports, dependsOn }
  Object.assign(service, { routes: [], ports: {} })
}

function renameNetwork({ file, networkName, network, id }: Draft): void {
  file.networks[`n${id}`] = network
  delete file.networks[networkName]
  for (const { networks } of Object.values(file.services)) {
    const host = networks[networkName]
    if (host !== undefined) networks[`n${id}`] = host
    delete networks[networkName]
  }
}

function moveFirst<T>(from: Record<string, T>, to: Record<string, T>): void {
  for (const [key, value] of Object.entries(from).slice(0, 1)) {
    delete from[key]
    to[key] = value
  }
}

function swap<T, K extends keyof T>(a: T, b: T, key: K): void {
  const first = a[key]
  a[key] = b[key]
  b[key] = first
}

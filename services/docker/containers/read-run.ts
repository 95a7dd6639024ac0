// Parses the parts of a POST /containers/create body that the managers need to schedule the
// container. The rest is passed to the engine uninterpreted.
import {
  type ContainerSpec,
  type NetworkAttachmentSpec,
  type PortRange,
  type StandaloneContainerSpec,
  v1,
} from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import type { BindMount } from '../../data/host-path.ts'
import { invalidField } from '../fields.ts'
import { readRestartPolicy } from './restart-policy.ts'
import {
  countOf,
  integerOf,
  type CreateBodyObject,
  objectOf,
  textMap,
  textOf,
  textsOf,
  normalizeCreateBody,
} from './run-body.ts'
import { runBinds, runVolumes } from './run-mounts.ts'
import { exposedOf, publishedPorts } from './run-ports.ts'

/** A client's request to create a container. */
export interface RunRequest {
  /** The request body, with its keys normalized to Docker's spelling. */
  readonly body: CreateBodyObject
  readonly image: string
  /** The spec, without its name, placement and files. */
  readonly spec: StandaloneContainerSpec
  /** The body for the engine, without settings that the cluster implements itself. */
  readonly config: CreateBodyObject
  /** The user's constraints, written as in classic Swarm: `-e constraint:node.labels.disk==ssd`. */
  readonly constraints: readonly string[]
  /** The names of the container's volumes. */
  readonly volumes: readonly string[]
  /** The host paths that the container mounts. */
  readonly binds: readonly BindMount[]
  /** Containers that must be on the same node as this container. */
  readonly beside: readonly string[]
  /** Port ranges from which the cluster picks a published port, as in `-p 8000-8010:80`. */
  readonly portRanges: readonly PortRange[]
  /** The name and alias of each container linked with `--link`. */
  readonly links: readonly (readonly [string, string])[]
}

/** Network modes that an engine implements itself. */
const ENGINE_MODES = new Set(['', 'default', 'bridge', 'host', 'none', 'nat'])

/**
 * Parses a container create request.
 * @throws StatusError InvalidArgument that identifies the invalid field
 */
export function readRun(given: unknown): RunRequest {
  const body = normalizeCreateBody(given)
  const host = objectOf(body, 'HostConfig')
  const image = textOf(body, 'Image')
  if (image === '') throw invalidField('Image', 'is required')
  const networks = clusterNetworks(body).map((name, i) => {
    const endpoint = readEndpoint(name, objectOf(endpointsOf(body), name))
    if (i > 0) return endpoint
    // Some clients send the first network's links only in HostConfig.
    const ofHost = textsOf(host, 'Links').map(link => linkOf(link).join(':'))
    const links = endpoint.links.length > 0 ? endpoint.links : ofHost
    return { ...endpoint, mac: endpoint.mac || macOf(body), links }
  })
  const env = textsOf(body, 'Env')
  const links = [...textsOf(host, 'Links'), ...networks.flatMap(each => each.links)]
  const isOfCluster = networks.length > 0
  const memory = countOf(host, 'MemoryReservation')
  const spec = make(v1.StandaloneContainerSpec, {
    annotations: { labels: textMap(body, 'Labels') },
    task: {
      container: {
        image,
        hostname: textOf(body, 'Hostname'),
        labels: textMap(body, 'Labels'),
        dns: dnsOf(host),
      },
      networks,
      ...(memory > 0 && { resources: { reservations: { memoryBytes: memory } } }),
    },
    autoRemove: host['AutoRemove'] === true,
    restartPolicy: readRestartPolicy(objectOf(host, 'RestartPolicy')),
  })
  const run: RunRequest = {
    body,
    image,
    spec,
    config: {
      ...body,
      ...(body['Env'] !== undefined && { Env: env.filter(each => !isConstraint(each)) }),
      HostConfig: { ...host, ...(isOfCluster && { Links: null }) },
    },
    constraints: constraintsOf(body).map(constraintOf),
    volumes: runVolumes(host).map(({ source }) => source),
    binds: runBinds(host),
    beside: [
      ...textsOf(host, 'VolumesFrom').map(each => each.split(':')[0] ?? ''),
      ...['NetworkMode', 'PidMode', 'IpcMode'].flatMap(key => besideOf(textOf(host, key))),
    ],
    portRanges: [],
    links: [...new Set(links)].map(linkOf),
  }
  return withPorts(run)
}

/**
 * Sets the published ports of a request.
 * @param exposed the ports that the image exposes (`{"80/tcp": {}}`); `-P` publishes them in
 * addition to the ports in the body
 */
export function withPorts(run: RunRequest, exposed: CreateBodyObject = {}): RunRequest {
  const published = publishedPorts(run.body, exposed)
  if (published.length === 0) return run
  const ports = published.map(({ port }) => port)
  return {
    ...run,
    spec: { ...run.spec, ports },
    config: {
      ...run.config,
      ExposedPorts: exposedOf(run.body, ports),
      // The engine must not publish these ports, because the cluster's packet filter serves them on
      // every node.
      HostConfig: {
        ...objectOf(run.config, 'HostConfig'),
        PortBindings: null,
        PublishAllPorts: false,
      },
    },
    portRanges: published.flatMap(({ range }, place) => (range ? [{ ...range, place }] : [])),
  }
}

/**
 * The names of the cluster networks in a create body. Empty if the container uses a predefined
 * engine network or another container's network.
 */
export function clusterNetworks(body: CreateBodyObject): readonly string[] {
  const mode = textOf(objectOf(body, 'HostConfig'), 'NetworkMode')
  const isOfCluster = (name: string): boolean =>
    !ENGINE_MODES.has(name) && !name.startsWith('container:')
  return [...new Set([mode, ...Object.keys(endpointsOf(body))].filter(isOfCluster))]
}

/**
 * Parses an EndpointConfig, which holds a container's settings for one network.
 * @throws StatusError InvalidArgument that identifies the invalid field
 */
export function readEndpoint(target: string, endpoint: CreateBodyObject): NetworkAttachmentSpec {
  const ipam = objectOf(endpoint, 'IPAMConfig')
  const [address, ipv6Address] = [textOf(ipam, 'IPv4Address'), textOf(ipam, 'IPv6Address')]
  return make(v1.NetworkAttachmentSpec, {
    target,
    aliases: textsOf(endpoint, 'Aliases'),
    addresses: address === '' ? [] : [address],
    ipv6Addresses: ipv6Address === '' ? [] : [ipv6Address],
    mac: textOf(endpoint, 'MacAddress'),
    links: textsOf(endpoint, 'Links'),
    driverOptions: textMap(endpoint, 'DriverOpts'),
    gatewayPriority: integerOf(endpoint, 'GwPriority'),
  })
}

/**
 * The requested MAC address. Clients before API 1.44 set it on the container, and later clients set
 * it on the first network.
 */
export function macOf(body: CreateBodyObject): string {
  const mode = textOf(objectOf(body, 'HostConfig'), 'NetworkMode')
  return textOf(body, 'MacAddress') || textOf(objectOf(endpointsOf(body), mode), 'MacAddress')
}

/** Extracts the `constraint:` entries from the environment variables. */
export function constraintsOf(body: CreateBodyObject): readonly string[] {
  return textsOf(body, 'Env').filter(isConstraint)
}

const endpointsOf = (body: CreateBodyObject): CreateBodyObject =>
  objectOf(objectOf(body, 'NetworkingConfig'), 'EndpointsConfig')

const isConstraint = (env: string): boolean => env.startsWith('constraint:')

/** Converts one `constraint:` entry. In `constraint:node==h2`, `node` refers to the hostname. */
function constraintOf(env: string): string {
  return env.slice('constraint:'.length).replace(/^node(?=[=!])/, 'node.hostname')
}

function besideOf(mode: string): readonly string[] {
  return mode.startsWith('container:') ? [mode.slice('container:'.length)] : []
}

/**
 * Parses a link, either as `db:database` or in the form that `docker inspect` shows
 * (`/db:/web/database`).
 */
function linkOf(link: string): readonly [string, string] {
  const [name = '', alias = name] = link.split(':').map(each => each.replace(/^.*\//, ''))
  return [name, alias]
}

function dnsOf(host: CreateBodyObject): ContainerSpec['dns'] {
  const nameservers = textsOf(host, 'Dns')
  const search = textsOf(host, 'DnsSearch')
  const options = textsOf(host, 'DnsOptions')
  const isGiven = [nameservers, search, options].some(list => list.length > 0)
  return isGiven ? { nameservers, search, options } : null
}

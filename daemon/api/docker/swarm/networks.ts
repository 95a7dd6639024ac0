import type { Network, Node } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError, hasCode, ignoreCodes } from '../../../../runtime/errors.ts'
import { isHidden } from '../../../../services/docker/containers/networks.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { type Json, omitEmpty } from '../../../../services/docker/json.ts'
import { pruneUntilMs } from '../../../../services/docker/prune-until.ts'
import { readNetworkSpec } from '../../../../services/docker/swarm/read-objects.ts'
import {
  driverOf,
  engineNetworkObject,
  membersOf,
  requestedNetworkObject,
  scopeOf,
} from '../../../../services/docker/swarm/write-network.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { networksInUse } from '../../../../services/net/usage.ts'
import { requireNoActiveEndpoints } from './active-endpoints.ts'
import { type HttpResponse, created, done, ok, okList } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { findOnNodes, tryRead } from '../engines/request.ts'
import { localEngine } from '../engines/local-engine.ts'
import { removeWhenFree } from './remove.ts'
import { type DockerRoute, route } from '../router.ts'
import { optionSupport } from '../../../../services/net/driver-options.ts'

export const NETWORK_FILTERS = [
  'dangling',
  'driver',
  'id',
  'label',
  'name',
  'scope',
  'type',
] as const
const TYPES = ['builtin', 'custom']
/** Built-in networks that exist on every engine. Tasks can use them like any other network. */
const ENGINE_NETWORKS = ['bridge', 'host', 'none'] as const
/**
 * How long `inspect` waits for a new network's subnet to be allocated, measured from the network's
 * creation.
 */
const ALLOCATION_MS = 2_000
const ALLOCATION_POLL_MS = 25
/**
 * Timeout for reading the default bridge's addresses. If it expires, the network list omits the
 * addresses.
 */
const BRIDGE_LIMIT_MS = 1_000
export const isBuiltInNetwork = (name: string): name is (typeof ENGINE_NETWORKS)[number] =>
  (ENGINE_NETWORKS as readonly string[]).includes(name)

export function networkRoutes(backend: Backend): readonly DockerRoute[] {
  const { control } = backend
  const self = localEngine(backend)
  return [
    route('GET', '/networks', async call => {
      const filters = call.filters(NETWORK_FILTERS)
      const wanted = await wantedNetworks(backend, filters)
      const dangling = filters.booleanValue('dangling')
      const engines = dangling === undefined ? ENGINE_NETWORKS.filter(engineWanted(filters)) : []
      const bridge = engines.includes('bridge')
        ? await localBridge(backend, call, await self())
        : {}
      return okList([...wanted, ...engines], each =>
        typeof each === 'string'
          ? { ...engineNetworkObject(each, 'local'), ...(each === 'bridge' && bridge) }
          : requestedNetworkObject(each),
      )
    }),
    route('GET', '/networks/{id}', call => inspect(backend, call)),
    route('POST', '/networks/create', async call => {
      const spec = await call.read(readNetworkSpec)
      const { network } = await control.createNetwork({ spec }).catch(asDockerError(spec))
      const idle = Object.entries(spec.driverOptions ?? {})
        .filter(
          ([name, value]) =>
            optionSupport(name, value ?? '', spec.internal ?? false).kind === 'ignored',
        )
        .map(([name]) => name)
      const Warning =
        idle.length > 0
          ? `these options have no effect on a cluster network: ${idle.join(', ')}`
          : ''
      return created({ Id: network?.id ?? '', Warning })
    }),
    route('POST', '/networks/prune', call => prune(backend, call)),
    route('DELETE', '/networks/{id}', async call => {
      if (isBuiltInNetwork(call.id)) {
        const message = `${call.id} is a pre-defined network and cannot be removed`
        throw new StatusError('PermissionDenied', message)
      }
      const { network } = await control.getNetwork({ id: call.id })
      const id = network?.id ?? call.id
      const name = specName(network?.spec) || id
      await requireNoActiveEndpoints(backend, call, { id, name })
      await removeWhenFree(
        backend,
        () => control.removeNetwork({ id }),
        ({ spec }) => spec?.task?.networks.some(({ target }) => target === id) ?? false,
        call.signal,
      )
      return done(204)
    }),
  ]
}

/** Returns the cluster networks that match the filters. */
export async function wantedNetworks(
  backend: Backend,
  filters: DockerFilters,
): Promise<readonly Network[]> {
  const [{ networks }, used] = await Promise.all([
    backend.control.listNetworks({}),
    filters.has('dangling') ? usedNetworks(backend) : new Set<string>(),
  ])
  const dangling = filters.booleanValue('dangling')
  return networks
    .filter(network => matchesNetworkFilters(network, filters))
    .filter(({ id }) => dangling === undefined || used.has(id) !== dangling)
}

/**
 * Converts a name conflict to Docker's exact error message, which scripts use to detect that a
 * network already exists.
 */
const asDockerError =
  ({ annotations }: ReturnType<typeof readNetworkSpec>) =>
  (error: unknown): never => {
    if (!hasCode(error, 'AlreadyExists') || error.reason !== 'name-taken') throw error
    const message = `network with name ${annotations?.name} already exists`
    throw new StatusError('AlreadyExists', message)
  }

async function inspect(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const { control } = backend
  const isOfCluster = call.text('scope') === 'swarm'
  try {
    const network = await allocatedNetwork(backend, call)
    if (!network) return ok(null)
    const object = requestedNetworkObject(network)
    // A network that is reported as a bridge network also matches the `swarm` scope, because
    // services can use it.
    const scope = call.text('scope') || object['Scope']
    if (scope !== object['Scope'] && scope !== 'swarm')
      throw new StatusError('NotFound', `network ${call.id.slice(0, 200)} not found`)
    const { tasks } = await control.listTasks({})
    return ok({ ...object, ...membersOf(network, tasks) })
  } catch (error) {
    if (!hasCode(error, 'NotFound') || !isBuiltInNetwork(call.id)) throw error
    if (isOfCluster) return ok(engineNetworkObject(call.id, 'swarm'))
    return ok(await engineNetwork(backend, call, call.id))
  }
}

/**
 * Waits briefly for a new network's subnet, because clients inspect a network immediately after
 * creating it and expect its addresses.
 */
async function allocatedNetwork(
  { control, clock }: Backend,
  call: DockerApiCall,
): Promise<Network | null> {
  for (;;) {
    const { network } = await control.getNetwork({ id: call.id })
    const isPending =
      network?.spec?.askedDriver && network.subnet === '' && network.blockedBy === ''
    const ageMs = Math.abs(clock.now() - (network?.meta?.createdAtMs ?? 0))
    if (!isPending || ageMs > ALLOCATION_MS) return network
    await sleep(clock, ALLOCATION_POLL_MS, call.signal)
  }
}

/** Returns the addresses and options of this node's default bridge, as `inspect` shows them. */
async function localBridge(backend: Backend, call: DockerApiCall, node: Node): Promise<Json> {
  const options = { limitMs: BRIDGE_LIMIT_MS }
  const { IPAM, Options } = (await tryRead(backend, call, node, '/networks/bridge', options)) ?? {}
  return omitEmpty({ IPAM, Options })
}

/**
 * Returns a built-in network, listing the containers attached to it on all nodes. The addresses and
 * options come from this node, because scripts use the gateway as the local host's address.
 */
async function engineNetwork(backend: Backend, call: DockerApiCall, name: string): Promise<Json> {
  const [{ nodeId }, found] = await Promise.all([
    backend.local.info({}),
    findOnNodes(backend, call, `/networks/${name}`),
  ])
  const own = found.find(({ node }) => node.id === nodeId)?.json
  const containers = found.map(({ json }) => (json as { readonly Containers?: Json }).Containers)
  const object = { ...engineNetworkObject(name, 'local'), ...(own as Json | undefined), Id: name }
  return { ...object, Containers: Object.assign({}, ...containers) as Json }
}

async function usedNetworks({ control }: Backend): Promise<ReadonlySet<string>> {
  const [{ services }, { tasks }, { containers }] = await Promise.all([
    control.listServices({}),
    control.listTasks({}),
    control.listContainers({}),
  ])
  return networksInUse({ services, tasks, containers })
}

/**
 * Removes networks that no service, task or container uses. As in Docker, this can remove a network
 * that is about to be used.
 */
async function prune(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const filters = call.filters(['label', 'label!', 'until'])
  const untilMs = pruneUntilMs(filters, backend.clock.now())
  const { control } = backend
  const [{ networks }, used] = await Promise.all([control.listNetworks({}), usedNetworks(backend)])
  const free = networks.filter(({ id, spec, meta }) => {
    if ((meta?.createdAtMs ?? 0) > untilMs) return false
    const labels = spec?.annotations?.labels ?? {}
    const isKept = filters.has('label!') && filters.labels('label!', labels)
    return !spec?.ingress && !used.has(id) && filters.labels('label', labels) && !isKept
  })
  const deleted: string[] = []
  for (const network of free) {
    const { id, spec } = network
    const removed = await control
      .removeNetwork({ id })
      .catch(ignoreCodes('FailedPrecondition', 'NotFound', 'PermissionDenied'))
    if (removed && !isHidden(network)) deleted.push(specName(spec) || id)
  }
  return ok({ NetworksDeleted: deleted } satisfies Json)
}

export function matchesNetworkFilters(network: Network, filters: DockerFilters): boolean {
  return (
    !isHidden(network) &&
    matches(filters, 'id', network.id) &&
    matches(filters, 'name', nameOf(network)) &&
    filters.labels('label', network.spec?.annotations?.labels ?? {}) &&
    filters.exact('driver', driverOf(network)) &&
    filters.exact('scope', ...scopesOf(network)) &&
    filters.word('type', TYPES, network.spec?.ingress ? 'builtin' : 'custom')
  )
}

function scopesOf(network: Network): readonly string[] {
  return scopeOf(network) === 'local' ? ['local'] : ['swarm', 'global']
}

const engineWanted =
  (filters: DockerFilters) =>
  (name: string): boolean =>
    matches(filters, 'id', name) &&
    matches(filters, 'name', name) &&
    !filters.has('label') &&
    filters.exact('driver', name === 'none' ? 'null' : name) &&
    filters.exact('scope', 'local') &&
    filters.word('type', TYPES, 'builtin')

/**
 * Matches a filter value as a substring, optionally anchored with `^` and `$`. Docker accepts any
 * regular expression, but evaluating a client-supplied expression could block the daemon.
 */
function matches(filters: DockerFilters, key: string, text: string): boolean {
  return filters.any(key, value => {
    const [start, end] = [value.startsWith('^'), value.endsWith('$')]
    const part = value.slice(start ? 1 : 0, end ? -1 : undefined)
    if (start && end) return text === part
    return start ? text.startsWith(part) : end ? text.endsWith(part) : text.includes(part)
  })
}

// Implements `docker info`, combining cluster totals with engine details from this node.
import { make } from '../../../../proto/codec.ts'
import { type Node, NodeRole, v1 } from '../../../../proto/index.ts'
import { clusterObject } from '../../../../services/docker/swarm/cluster.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { isServing } from '../../../../services/task/task.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import { requestAllNodes, isUp, tryRead } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type LocalNodeInfo, isManager } from '../swarm/state.ts'

/**
 * Matches the engine's warning that bridge traffic is not filtered. The warning does not apply to
 * cluster containers, because they use overlay networks and the agents filter their traffic where
 * needed.
 */
const BRIDGE_FILTER_WARNING = 'bridge-nf-call-iptables'
/** Timeout for engine requests in `docker info`. */
const ENGINE_LIMIT_MS = 1_000

/**
 * On a manager, totals cover the whole cluster. On other nodes, they cover only that node. Engine
 * details always come from this node.
 */
export async function infoObject(backend: Backend, call: DockerApiCall): Promise<Json> {
  const info = await backend.local.info({})
  const { description, nodeId } = info
  const [cluster, engine, images] = await Promise.all([
    isManager(info) ? clusterFacts(backend) : undefined,
    engineInfo(backend, call, info),
    isManager(info) ? countImages(backend, call) : undefined,
  ])
  const nodes = cluster?.nodes ?? []
  const resources = cluster
    ? nodes.filter(isUp).map(node => node.description?.resources)
    : [description?.resources]
  const sum = (pick: (of: NonNullable<(typeof resources)[number]>) => number): number =>
    resources.reduce((total, each) => total + (each ? pick(each) : 0), 0)
  return {
    Driver: description?.engine?.storageDriver ?? '',
    LoggingDriver: '',
    CgroupDriver: '',
    CgroupVersion: description?.engine?.cgroupVersion ?? '',
    Runtimes: {},
    DefaultRuntime: '',
    DockerRootDir: '',
    LiveRestoreEnabled: true,
    SecurityOptions: [],
    RegistryConfig: { InsecureRegistryCIDRs: [], IndexConfigs: {}, Mirrors: [] },
    IndexServerAddress: 'https://index.docker.io/v1/',
    ContainerdCommit: { ID: '' },
    RuncCommit: { ID: '' },
    InitCommit: { ID: '' },
    InitBinary: '',
    Warnings: [],
    ...engine,
    ID: nodeId,
    Name: description?.hostname ?? '',
    ServerVersion: backend.version,
    NCPU: Math.round(sum(each => each.nanoCpus) / 1e9),
    MemTotal: sum(each => each.memoryBytes),
    OperatingSystem: description?.engine?.operatingSystem ?? '',
    OSType: 'linux',
    Architecture: description?.platform?.architecture ?? '',
    KernelVersion: description?.engine?.kernel ?? '',
    ...(cluster?.containers ?? {
      Containers: info.tasks,
      ContainersRunning: info.tasks,
      ContainersPaused: 0,
      ContainersStopped: 0,
    }),
    Images: images ?? engine['Images'] ?? 0,
    DriverStatus: nodes.map(node => [nodeName(node), nodeStatusLine(node)]),
    Plugins: pluginsOf(description?.engine?.plugins ?? []),
    Labels: Object.entries(description?.engine?.labels ?? {}).map(
      ([key, value]) => `${key}=${value}`,
    ),
    SystemTime: new Date(backend.clock.now()).toISOString(),
    ExperimentalBuild: false,
    Swarm: swarmObject(info, nodes, cluster?.object),
  }
}

/** Returns this node's engine information, or an empty object if the engine does not respond. */
async function engineInfo(
  backend: Backend,
  call: DockerApiCall,
  info: LocalNodeInfo,
): Promise<Json> {
  const { nodeId: id, description } = info
  const node = make(v1.Node, { id, ...(description && { description }) })
  const engine = await tryRead(backend, call, node, '/info', { limitMs: ENGINE_LIMIT_MS })
  if (!engine) return {}
  const reported = Array.isArray(engine['Warnings']) ? engine['Warnings'] : []
  const warnings = reported.filter(warning => !String(warning).includes(BRIDGE_FILTER_WARNING))
  // BridgeNfIptables was removed in API 1.50, because engines load the bridge netfilter module on
  // demand.
  const filter = !atLeast(call.version, '1.50') && { BridgeNfIptables: true }
  return { ...engine, ...filter, Warnings: warnings.length > 0 ? warnings : null }
}

/** Counts images as `docker images -a` does. */
async function countImages(backend: Backend, call: DockerApiCall): Promise<number> {
  const options = { limitMs: ENGINE_LIMIT_MS }
  const responses = await requestAllNodes(backend, call, '/images/json?all=1', options).then(
    all => all.responses,
    () => [],
  )
  const images = responses.flatMap(({ json }) => (Array.isArray(json) ? (json as Json[]) : []))
  return new Set(images.map(image => image['Id'])).size
}

interface ClusterFacts {
  readonly nodes: readonly Node[]
  readonly containers: Json
  readonly object: Json
}

async function clusterFacts({ control }: Backend): Promise<ClusterFacts | undefined> {
  // Without a leader, the response describes only this node.
  const responses = await Promise.all([
    control.getCluster({}),
    control.listNodes({}),
    control.listTasks({}),
  ]).catch(() => undefined)
  if (responses === undefined || responses[0].cluster === null) return undefined
  const [{ cluster }, { nodes }, { tasks }] = responses
  const withContainer = tasks.filter(task => (task.status?.container?.containerId ?? '') !== '')
  const running = withContainer.filter(
    task => isServing(task) && task.status?.container?.state !== 'paused',
  ).length
  const paused = withContainer.filter(({ status }) => status?.container?.state === 'paused').length
  return {
    nodes,
    containers: {
      Containers: withContainer.length,
      ContainersRunning: running,
      ContainersPaused: paused,
      ContainersStopped: withContainer.length - running - paused,
    },
    object: cluster === null ? {} : clusterObject(cluster),
  }
}

/** Formats a node's status line for `docker info`. */
function nodeStatusLine(node: Node): string {
  const state = isUp(node) ? 'up' : 'down'
  const role = node.role === NodeRole.MANAGER ? 'manager' : 'worker'
  return `${state}, ${role}, engine ${node.description?.engine?.version || 'unknown'}`
}

function pluginsOf(plugins: readonly { readonly type: string; readonly name: string }[]): Json {
  const of = (type: string): readonly string[] =>
    plugins.filter(plugin => plugin.type === type).map(plugin => plugin.name)
  return { Volume: of('Volume'), Network: of('Network'), Authorization: null, Log: of('Log') }
}

export function swarmObject(
  info: LocalNodeInfo,
  nodes: readonly Node[] = [],
  cluster?: Json,
): Json {
  const managers = nodes.filter(node => node.manager !== null)
  const base = {
    NodeID: info.nodeId,
    NodeAddr: info.address,
    LocalNodeState: info.state,
    ControlAvailable: isManager(info),
    Error: info.error,
    RemoteManagers:
      managers.length > 0
        ? managers.map(({ id, manager }) => ({ NodeID: id, Addr: manager?.address ?? '' }))
        : info.managers.map(address => ({ NodeID: '', Addr: address })),
  }
  if (cluster === undefined) return base
  const warnings =
    managers.length === 2
      ? [
          'WARNING: Running Swarm in a two-manager configuration. This configuration provides no fault tolerance, and poses a high risk to lose control over the cluster.',
        ]
      : []
  return {
    ...base,
    Nodes: nodes.length,
    Managers: managers.length,
    Cluster: cluster,
    ...(warnings.length > 0 && { Warnings: warnings }),
  }
}

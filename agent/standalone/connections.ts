// Reconciles the networks of a standalone container with the networks that the managers assigned to
// it. Users can connect and disconnect such containers while they are running. The same code
// repairs connections that the engine dropped or failed to remove.
import type { NetworkAttachment, Task } from '../../proto/index.ts'
import type { HostFiles } from '../../runtime/host-files.ts'
import type { EngineAdapter, ContainerInspectData } from '../executor/docker/adapter.ts'
import { connectBody } from '../executor/docker/convert.ts'
import { resolvFile, RESOLV_CONF } from '../executor/docker/payloads.ts'
import type { TaskFiles } from '../executor/files.ts'
import { engineResolvConf } from '../network/dns/resolv-conf.ts'
import type { NodeNetworks, TaskNetworking } from '../network/types.ts'
import { NETWORKS_TIMEOUT_MS } from '../executor/docker/task-networks.ts'

export interface NetworkDifference {
  /**
   * IDs of the cluster networks that the container is connected to, including those that it must be
   * disconnected from.
   */
  readonly networkIds: readonly string[]
  readonly missing: readonly NetworkAttachment[]
  /** Engine network IDs of the cluster networks that the container must leave. */
  readonly strays: readonly string[]
}

interface Endpoint {
  readonly NetworkID?: string
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null
}

export interface ContainerConnectionsDeps {
  readonly adapter: EngineAdapter
  readonly networks: NodeNetworks
  readonly files: TaskFiles
  readonly hostFiles: HostFiles
}

export class ContainerConnections {
  readonly #deps: ContainerConnectionsDeps
  /** Engine networks that do not belong to the cluster. Containers may remain connected to them. */
  readonly #foreign = new Set<string>()

  constructor(deps: ContainerConnectionsDeps) {
    this.#deps = deps
  }

  /**
   * Compares the container's actual networks with its desired networks. An endpoint is identified
   * by the address that the managers assigned.
   */
  async compare(
    { networks }: Pick<Task, 'networks'>,
    inspect: ContainerInspectData,
  ): Promise<NetworkDifference> {
    const endpoints = endpointsOf(inspect)
    const desired = networks.filter(({ address }) => address !== '')
    const present = desired.filter(({ address }) => endpoints.has(address))
    const strays: string[] = []
    const leaving: string[] = []
    for (const [address, id] of endpoints) {
      if (desired.some(each => each.address === address) || this.#foreign.has(id)) continue
      const networkId = await this.#deps.adapter.clusterNetworkOf(id)
      if (networkId === undefined) {
        this.#foreign.add(id)
        continue
      }
      strays.push(id)
      // If the endpoint is on a desired network and only its address is wrong, do not report the
      // container as connected to that network.
      if (!desired.some(each => each.networkId === networkId)) leaving.push(networkId)
    }
    return {
      networkIds: [...present.map(({ networkId }) => networkId), ...leaving],
      missing: desired.filter(each => !present.includes(each)),
      strays,
    }
  }

  /**
   * Connects the container to its desired networks, disconnects it from other cluster networks, and
   * updates its resolv.conf.
   */
  async reconcile(task: Task, inspect: ContainerInspectData): Promise<void> {
    const { adapter, networks } = this.#deps
    const { missing, strays } = await this.compare(task, inspect)
    const networking = await networks.prepare(task, NETWORKS_TIMEOUT_MS)
    for (const id of strays) await adapter.disconnect(id, inspect.Id)
    for (const attachment of networking.attachments)
      if (missing.some(({ networkId }) => networkId === attachment.networkId))
        await adapter.connect(attachment.engineNetwork, connectBody(inspect.Id, attachment))
    await networks.started(task)
    await this.#writeResolvConf(task, inspect, networking)
  }

  /**
   * Configures a container's networking after it has started. The engine rewrites a container's
   * resolv.conf on every start unless the agent has mounted its own file.
   */
  async started(task: Task, inspect: ContainerInspectData): Promise<void> {
    const { networks } = this.#deps
    await networks.started(task)
    if (mountedFile(inspect) !== undefined) return
    const networking = await networks.prepare(task, NETWORKS_TIMEOUT_MS)
    if (networking.resolvConf !== undefined) await this.#writeResolvConf(task, inspect, networking)
  }

  /**
   * Overwrites the container's resolv.conf, unless the user has mounted a custom file at that path.
   */
  async #writeResolvConf(
    task: Task,
    inspect: ContainerInspectData,
    { resolvConf }: TaskNetworking,
  ): Promise<void> {
    const { files, hostFiles } = this.#deps
    const mounted = mountedFile(inspect)
    if (mounted !== undefined && !files.has(mounted)) return
    const path = mounted ?? inspect.ResolvConfPath
    const { data } = resolvFile(resolvConf ?? engineResolvConf(task.spec?.container?.dns))
    if (path !== '') await hostFiles.overwrite(path, data)
  }
}

function endpointsOf({
  NetworkSettings: settings,
}: ContainerInspectData): ReadonlyMap<string, string> {
  const networks = (settings.Networks ?? {}) as Readonly<Record<string, Endpoint>>
  return new Map(
    Object.entries(networks).flatMap(([name, { IPAMConfig: ipam, NetworkID: id }]) =>
      ipam?.IPv4Address ? [[ipam.IPv4Address, id || name] as const] : [],
    ),
  )
}

/**
 * Returns the host path of the resolv.conf that is mounted into the container, or undefined if the
 * container uses the engine's file.
 */
export const mountedFile = ({ Mounts: mounts }: ContainerInspectData): string | undefined =>
  mounts.find(({ Destination: target }) => target === RESOLV_CONF)?.Source

import type Dockerode from 'dockerode'
import type { Task } from '../../../proto/index.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { projectOfTask } from '../../../services/project/compose-project.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import type { ContainerInspectData } from '../../executor/docker/adapter.ts'
import { INGRESS_PREFIX } from '../engine-network.ts'
import type { NodeNetworks, RunningContainer } from '../types.ts'
import { DEFAULT_BRIDGE, type DefaultBridge, type DefaultBridgeDeps } from './default-bridge.ts'
import { configureIngressInterface, type IngressInterface } from './ingress-interface.ts'

export interface SharedNetworksDeps extends Pick<DefaultBridgeDeps, 'commands' | 'log'> {
  readonly bridge: DefaultBridge
  readonly networks: Pick<NodeNetworks, 'observed'>
}

/**
 * Sets up one task's container on the networks that stacks share without declaring them: the
 * ingress network and the engine's default bridge.
 */
export class SharedNetworks {
  readonly #deps: SharedNetworksDeps
  readonly #taskId: string
  /** Identifies the process and the endpoints that were last set up. */
  #configured = ''

  constructor(task: Task, deps: SharedNetworksDeps) {
    this.#deps = deps
    this.#taskId = task.id
    if (usesDefaultBridge(task) && !isTerminal(observedState(task)))
      deps.bridge.add(task.id, projectOfTask(task))
  }

  /** Call before the container starts. @throws StatusError Unavailable */
  async prepare(): Promise<void> {
    await this.#deps.bridge.protect(this.#taskId).catch((cause: unknown) => {
      const message = `failed to separate the stacks on the default bridge: ${messageOf(cause)}; attach the workload to a network instead`
      throw new StatusError('Unavailable', message, { cause })
    })
  }

  /** Call before reporting the container's state. Never throws; the next call tries again. */
  async observed(task: Task, inspect: ContainerInspectData): Promise<void> {
    const { bridge, commands, log } = this.#deps
    this.#deps.networks.observed(task.id, runningContainer(task, inspect))
    const networks = inspect.NetworkSettings.Networks ?? {}
    const { Pid: pid, Status: status } = inspect.State
    const key = [pid, ...Object.values(networks).map(each => each.EndpointID)].join()
    if (key === this.#configured || (!pid && status !== 'created')) return
    try {
      const ingress = ingressInterface(task, inspect)
      if (DEFAULT_BRIDGE in networks) bridge.add(task.id, projectOfTask(task))
      await Promise.all([
        bridge.protect(task.id),
        ingress && configureIngressInterface(commands, ingress),
      ])
      this.#configured = key
    } catch (error) {
      log.warn("failed to configure the container's interfaces", { error: messageOf(error) })
    }
  }

  release(): void {
    this.#deps.bridge.remove(this.#taskId)
    this.#deps.networks.observed(this.#taskId, undefined)
  }
}

/** A service's task that is on the ingress network needs no other, unlike a standalone container. */
function usesDefaultBridge({ spec, networks, engine }: Task): boolean {
  const isDefault = ['', 'default', DEFAULT_BRIDGE].includes(spec?.container?.networkMode ?? '')
  return isDefault && spec?.networks.length === 0 && (Boolean(engine) || networks.length === 0)
}

type NamedEndpoint = readonly [network: string, endpoint: Dockerode.NetworkInfo]

/** Returns the container's endpoints that have an IPv4 address. */
function endpointsOf(
  { spec, networks }: Task,
  { NetworkSettings }: ContainerInspectData,
): Readonly<Record<'ingress' | 'others', readonly NamedEndpoint[]>> {
  const all = Object.entries(NetworkSettings.Networks ?? {}).filter(([, it]) => it.IPAddress)
  const implicit = networks.filter(it => !spec?.networks.some(n => n.target === it.networkId))
  const ingress = all.filter(
    ([name, { IPAddress }]) =>
      name.startsWith(INGRESS_PREFIX) && implicit.some(({ address }) => address === IPAddress),
  )
  return { ingress, others: all.filter(entry => !ingress.includes(entry)) }
}

function ingressInterface(task: Task, inspect: ContainerInspectData): IngressInterface | undefined {
  const { ingress, others } = endpointsOf(task, inspect)
  const [endpoint, pid] = [ingress[0]?.[1], inspect.State.Pid]
  if (endpoint === undefined || !pid) return undefined
  const addresses = others.map(([, { IPAddress }]) => IPAddress)
  return { pid, address: endpoint.IPAddress, mac: endpoint.MacAddress, others: addresses }
}

/** Returns undefined also if it has no peers, for example because it uses the host's network. */
function runningContainer(task: Task, inspect: ContainerInspectData): RunningContainer | undefined {
  const { ingress, others } = endpointsOf(task, inspect)
  if (!inspect.State.Pid || others.length === 0) return undefined
  return {
    pid: inspect.State.Pid,
    ingress: ingress.map(([, { IPAddress }]) => IPAddress),
    addresses: new Map(others.map(([name, { IPAddress }]) => [name, IPAddress])),
    hasGateway: [...ingress, ...others].some(([, { Gateway }]) => Boolean(Gateway)),
  }
}

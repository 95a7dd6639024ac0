import type { Task } from '../../../proto/index.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { projectOfTask } from '../../../services/model/compose-project.ts'
import { isTerminal, observedState } from '../../../services/model/task.ts'
import type { ContainerInspectData } from '../../executor/docker/adapter.ts'
import { INGRESS_PREFIX } from '../engine-network.ts'
import { DEFAULT_BRIDGE, type DefaultBridge, type DefaultBridgeDeps } from './default-bridge.ts'
import { configureIngressInterface, type IngressInterface } from './ingress-interface.ts'

export interface SharedNetworksDeps extends Pick<DefaultBridgeDeps, 'commands' | 'log'> {
  readonly bridge: DefaultBridge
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
  }
}

/** A service's task that is on the ingress network needs no other, unlike a standalone container. */
function usesDefaultBridge({ spec, networks, engine }: Task): boolean {
  const isDefault = ['', 'default', DEFAULT_BRIDGE].includes(spec?.container?.networkMode ?? '')
  return isDefault && spec?.networks.length === 0 && (Boolean(engine) || networks.length === 0)
}

function ingressInterface(
  { spec, networks }: Task,
  { State, NetworkSettings }: ContainerInspectData,
): IngressInterface | undefined {
  const endpoints = Object.entries(NetworkSettings.Networks ?? {}).filter(([, it]) => it.IPAddress)
  const implicit = networks.filter(it => !spec?.networks.some(n => n.target === it.networkId))
  const ingress = endpoints.find(
    ([name, { IPAddress }]) =>
      name.startsWith(INGRESS_PREFIX) && implicit.some(({ address }) => address === IPAddress),
  )?.[1]
  if (ingress === undefined || !State.Pid) return undefined
  const others = endpoints.flatMap(([, each]) => (each === ingress ? [] : each.IPAddress))
  return { pid: State.Pid, address: ingress.IPAddress, mac: ingress.MacAddress, others }
}

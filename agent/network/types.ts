import type {
  EncryptionStep,
  NetworkAnswer,
  NetworkQuestion,
  NetworkTable,
  NodePeer,
  Port,
  Task,
} from '../../proto/index.ts'
import type { UnreachableEndpoint } from '../reachability/types.ts'
import type { NetworkProblem } from './lasting-problems.ts'

/**
 * The effective endpoint tables of this node's networks (see reachability/effective.ts). `revision`
 * is the assignment revision.
 */
export interface NetworkState {
  readonly nodeId: string
  /** The address on this host from which it sends overlay traffic. */
  readonly address: string
  /** The data-path address that other nodes see, if a NAT translates `address`. */
  readonly natAddress?: string | undefined
  readonly revision: number
  readonly networks: ReadonlyMap<string, NetworkTable>
  readonly peers: ReadonlyMap<string, NodePeer>
  /** Whether the node needs the WireGuard tunnel to its peers for a check. */
  readonly checksTunnel?: true
  readonly unreachable?: readonly UnreachableEndpoint[]
  /**
   * The ports on which this node's proxy calls forward authentication services, by workload ID.
   * Undefined until the managers have sent the routes.
   */
  readonly authPorts?: ReadonlyMap<string, readonly number[]> | undefined
  /** IDs of the local tasks to whose ingress address the engine may forward ports of the host. */
  readonly openToHost?: ReadonlySet<string>
  /** The ports that the engine binds for the services' tasks on this node. */
  readonly hostPorts?: readonly Port[]
}

/**
 * A container's connection to one network: the engine's network and the endpoint allocated by the
 * manager.
 */
export interface EngineAttachment {
  readonly networkId: string
  /** Name of the engine's network. */
  readonly engineNetwork: string
  /**
   * The IP address. This field and the MAC address are both empty if the engine assigns the
   * addresses.
   */
  readonly address: string
  readonly mac: string
  /** Undefined if the network is IPv4 only. */
  readonly ipv6Address?: string
  /** Names that the engine's embedded DNS server resolves to the container. */
  readonly aliases?: readonly string[]
  /**
   * Options for the engine, such as the device's name in the container
   * (`com.docker.network.endpoint.ifname`).
   */
  readonly driverOptions?: Readonly<Record<string, string>>
}

/** The networking part of a container's configuration. */
export interface TaskNetworking {
  readonly attachments: readonly EngineAttachment[]
  /** The value for HostConfig.Dns. Empty if the task is not on any overlay. */
  readonly dns: readonly string[]
  /** Content of the /etc/resolv.conf to bind-mount. If undefined, the engine's file is used. */
  readonly resolvConf: string | undefined
}

export const NO_NETWORKING: TaskNetworking = { attachments: [], dns: [], resolvConf: undefined }

/** The network namespace of a task's container, as the engine reports it. */
export interface RunningContainer {
  readonly pid: number
  /** Its IPv4 addresses on ingress networks. */
  readonly ingress: readonly string[]
  /** Its other IPv4 addresses, by the name of the engine's network. */
  readonly addresses: ReadonlyMap<string, string>
  /** False if it has no default route, because all of its networks are internal. */
  readonly hasGateway: boolean
}

/** The interface through which the executor and the worker use the node's networks. */
export interface NodeNetworks {
  /** Accepts a new state and programs the kernel in the background. Never throws. */
  update(state: NetworkState): void
  /**
   * Waits up to `timeoutMs` until the task's networks are ready in the kernel and the engine.
   * @throws StatusError with the network and the reason, such as an overlap with a host route
   */
  prepare(task: Task, timeoutMs: number): Promise<TaskNetworking>
  /** Sets up bridge ports and routes after the task's container started. */
  started(task: Task): Promise<void>
  /** Reports a task's container, or undefined if it is not running. Never throws. */
  observed(taskId: string, container: RunningContainer | undefined): void
  /**
   * Resolves when the latest network state has been applied and DNS is being served, when applying
   * it fails, or after `timeoutMs`.
   */
  settled(timeoutMs: number): Promise<void>
  /**
   * Returns the revision that is programmed in the kernel, and messages about anything that could
   * not be programmed. The revision is held back while clients may have cached the address of a
   * task that it withdraws.
   */
  applied(): { readonly revision: number; readonly problems: readonly string[] }
  /** Returns the problems that the managers should show to users. */
  lastingProblems(): readonly NetworkProblem[]
  /** Returns the step that is in effect for each network that is being encrypted, by its ID. */
  encryptionSteps(): Readonly<Record<string, EncryptionStep>>
  /**
   * Examines the current state of the networks, which may include sending probe packets.
   * @throws StatusError
   */
  answer(question: NetworkQuestion): Promise<NetworkAnswer>
  stop(): Promise<void>
}

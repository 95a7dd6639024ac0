import type {
  EndpointEntry,
  ProxyAnswer,
  ProxyCondition,
  ProxyQuestion,
} from '../../proto/index.ts'
import type { RouteTable } from '../../services/routes/table.ts'

export type { RouteTable }

export interface ProxyState {
  /** Increases with every update, for the lifetime of the process. */
  readonly revision: number
  readonly table: RouteTable
  /** The effective endpoints of the ingress network. */
  readonly endpoints: readonly EndpointEntry[]
}

/** The interface through which the agent uses the node's proxy. */
export interface NodeProxy {
  /**
   * Accepts a new state and applies it in the background. Never throws. Until the first call, a
   * proxy that is already running is left unchanged. If the frame's `serves` is false, the proxy is
   * stopped.
   */
  update(state: ProxyState): void
  /** Before the first update, makes a running proxy avoid the endpoints that are unreachable. */
  steer?(endpoints: readonly EndpointEntry[]): void
  /**
   * Returns the latest revision that is in force and saved in the proxy's files. If no proxy is
   * running, that is the latest revision received, because the node then forwards no requests.
   */
  appliedRevision(): number
  /** Returns null if the node does not serve routes. */
  condition(): ProxyCondition | null
  answer(question: ProxyQuestion): Promise<ProxyAnswer>
  /** Stops managing the proxy, which keeps running. */
  stop(): Promise<void>
}

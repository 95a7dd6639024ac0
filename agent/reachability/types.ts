import type { EndpointEntry, NetworkTable } from '../../proto/index.ts'

/** An overlay address to probe, and this node's address on the same network. */
export interface ProbeTarget {
  readonly source: string
  readonly address: string
}

/** `unknown` means that the probe could not be sent, which says nothing about its target. */
export type ProbeOutcome = 'answered' | 'lost' | 'unknown'

/**
 * The destinations of this node's overlay traffic in the last few seconds. Each is a node's
 * data-path address or a task's address.
 */
export interface RecentTraffic {
  readonly sent: ReadonlySet<string>
  /** Destinations from which nothing has arrived since packets were sent to them. */
  readonly unanswered: ReadonlySet<string>
  /** Tasks to which a client had to repeat the first packet of a connection. */
  readonly retried: ReadonlySet<string>
}

export const NO_TRAFFIC: RecentTraffic = {
  sent: new Set(),
  unanswered: new Set(),
  retried: new Set(),
}

/** The interface through which the agent observes the data path. */
export interface PathProber {
  /** Starts recording traffic if necessary. @throws if the kernel cannot record it */
  traffic(): Promise<RecentTraffic>
  /** Sends packets until one is answered, for at most `seconds`. Never throws. */
  probe(target: ProbeTarget, seconds: number): Promise<ProbeOutcome>
  /** Stops recording traffic. Never throws. */
  release(): Promise<void>
}

/**
 * - `silent`: the endpoint does not respond, although its node does.
 * - `unreachable`: its node does not respond.
 * - `lost`: its node has been unreachable for so long that connections to it are reset.
 */
export type EndpointReach = 'reachable' | 'silent' | 'unreachable' | 'lost'

/** An immutable snapshot of what this node can reach. */
export interface ReachSnapshot {
  readonly isAllReachable: boolean
  of(table: NetworkTable, row: EndpointEntry): EndpointReach
}

/** An endpoint that this node cannot reach. */
export interface UnreachableEndpoint {
  readonly networkId: string
  readonly taskId: string
  readonly address: string
  readonly reach: Exclude<EndpointReach, 'reachable'>
  /** False if it still gets new connections, because its service has no reachable endpoint. */
  readonly isAvoided: boolean
}

// The lines of JSON that the daemon and the relay exchange. A relay keeps running through upgrades,
// so later daemons must stay compatible with these messages.
import type { RelayedPort } from '../../agent/network/plan/balance.ts'
import type { RelayResult } from '../../agent/network/ports/relay.ts'
import type { PortBinding } from '../../agent/network/ports/sockets.ts'

export const relaySocket = (pidFile: string): string => `${pidFile}.sock`

export interface PortRelayUsage {
  readonly connections: number
  readonly flows: number
}

export interface PortRelayRequest {
  readonly bindings: readonly PortBinding[]
  readonly ports: readonly RelayedPort[]
  readonly gone: readonly string[]
  readonly limits: PortRelayUsage
}

export interface PortRelayResponse {
  readonly rejected: readonly (readonly [binding: string, reason: string])[]
  readonly usage: PortRelayUsage
  /** The connections since the previous response. */
  readonly results: readonly (readonly [RelayResult, number])[]
}

// Pure functions that generate the `wg` configuration of the tunnel device and parse the state that
// `wg` prints.
import { WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'

export const WIREGUARD_DEVICE = 'ovwg0'
/**
 * Keep-alive interval in seconds. Keep-alives stop stateful firewalls from expiring the connection,
 * and trigger a handshake after a key rotation.
 */
const KEEPALIVE_S = 25

/** The node at the other end of a tunnel. */
export interface TunnelPeer {
  readonly publicKey: string
  /** The peer's data-path address, which is used both inside and outside the tunnel. */
  readonly address: string
  /**
   * The peer's addresses on routed (non-VXLAN) networks, sorted. Packets inside the tunnel use
   * these addresses.
   */
  readonly stations: readonly string[]
  /**
   * Whether this node is responsible for retrying a stalled handshake with the peer. If both sides
   * retried, their handshakes would collide again.
   */
  readonly isCalled: boolean
}

export interface TunnelPlan {
  readonly mtu: number
  /** Tunnel peers, sorted by address. */
  readonly peers: readonly TunnelPeer[]
  /**
   * This node's data-path address, if it is behind NAT. The device holds this address, because
   * peers send to it inside the tunnel, where no NAT translates it.
   */
  readonly natAddress?: string
}

/** The device's current state, without private keys. */
export interface TunnelState {
  readonly publicKey: string
  readonly port: number
  readonly peers: ReadonlyMap<string, TunnelPeerState>
}

export interface TunnelPeerState {
  readonly endpoint: string
  /** CIDRs accepted from the peer. */
  readonly allowed: readonly string[]
  /** Time of the last handshake in Unix seconds, or 0 if there has been none. */
  readonly handshakeS: number
}

/** Builds the configuration for `wg syncconf`, which preserves the sessions of unchanged peers. */
export function tunnelConfig(privateKey: string, peers: readonly TunnelPeer[]): string {
  const lines = ['[Interface]', `PrivateKey = ${privateKey}`, `ListenPort = ${WIREGUARD_PORT}`]
  for (const peer of peers)
    lines.push(
      '[Peer]',
      `PublicKey = ${peer.publicKey}`,
      `AllowedIPs = ${allowedOf(peer).join(', ')}`,
      `Endpoint = ${peer.address}:${WIREGUARD_PORT}`,
      `PersistentKeepalive = ${KEEPALIVE_S}`,
    )
  return `${lines.join('\n')}\n`
}

/**
 * Returns the arguments for `wg set DEVICE` that configure one peer, with the same settings as in
 * tunnelConfig().
 */
export function peerArgs(peer: TunnelPeer): readonly string[] {
  const endpoint = `${peer.address}:${WIREGUARD_PORT}`
  const keepalive = ['persistent-keepalive', String(KEEPALIVE_S)]
  return [...allowedIpsArgs(peer), 'endpoint', endpoint, ...keepalive]
}

/** Returns the arguments for `wg set DEVICE` that replace only the peer's allowed IPs. */
export function allowedIpsArgs(peer: TunnelPeer): readonly string[] {
  return ['peer', peer.publicKey, 'allowed-ips', allowedOf(peer).join(',')]
}

function allowedOf({ address, stations }: TunnelPeer): readonly string[] {
  return [address, ...stations].map(each => `${each}/32`)
}

/**
 * Parses `wg show DEVICE dump`: the device's line, then one line for each peer, with fields
 * separated by tabs.
 */
export function parseTunnel(text: string): TunnelState {
  const [own = '', ...rest] = text.split('\n').filter(line => line !== '')
  const [, publicKey = '', port = ''] = own.split('\t')
  const peers = rest.map((line): [string, TunnelPeerState] => {
    const [key = '', , endpoint = '', allowed = '', handshake = ''] = line.split('\t')
    return [key, { endpoint, allowed: allowed.split(','), handshakeS: Number(handshake) }]
  })
  return { publicKey, port: Number(port), peers: new Map(peers) }
}

/** Describes how the WireGuard device's state differs from the plan. */
export function tunnelDifferences(
  { publicKey, port, peers: have }: TunnelState,
  ownPublicKey: string,
  peers: readonly TunnelPeer[],
): readonly string[] {
  const wanted = new Map(peers.map(peer => [peer.publicKey, peer]))
  const differences: string[] = []
  if (publicKey !== ownPublicKey) differences.push('local key')
  if (port !== WIREGUARD_PORT) differences.push('port')
  for (const [key, want] of wanted) {
    const peer = have.get(key)
    const { address } = want
    if (peer === undefined) differences.push(`peer ${address} is missing`)
    else if (peer.endpoint !== `${address}:${WIREGUARD_PORT}`)
      differences.push(`peer ${address} has the wrong endpoint ${peer.endpoint}`)
    else if (!hasSame(peer.allowed, allowedOf(want)))
      differences.push(`the allowed IPs of peer ${address} do not match the endpoint table`)
  }
  for (const [key, { allowed }] of have)
    if (!wanted.has(key)) differences.push(`peer ${allowed[0]} does not belong to the cluster`)
  return differences
}

function hasSame(have: readonly string[], want: readonly string[]): boolean {
  const wanted = new Set(want)
  return have.length === wanted.size && have.every(each => wanted.has(each))
}

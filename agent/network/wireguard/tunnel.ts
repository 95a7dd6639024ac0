import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import type { LinkState } from '../kernel/kernel.ts'
import {
  allowedWords,
  parseTunnel,
  peerWords,
  tunnelConfig,
  tunnelDifferences,
  WIREGUARD_DEVICE,
  type TunnelPeer,
  type TunnelPlan,
  type TunnelState,
} from './config.ts'
import { publicKeyOf } from './key.ts'
import type { WireguardKeys } from './keys.ts'

const TIMEOUT_MS = 10_000
/**
 * Number of handshakes that the agent restarts for a silent node, one in each pass. After that
 * WireGuard's own retries, every 5 s, have to suffice.
 */
const MAX_CALLS = 5
/** The same on every node. Nothing is ever sent to it. */
const TUNNEL_ADDRESS = '169.254.47.91/32'

export interface TunnelResult {
  /** Repaired differences, in words. */
  readonly changed: readonly string[]
  /** Whether another pass soon must restart handshakes. */
  readonly isCalling: boolean
}

/**
 * The node's end of all tunnels: one WireGuard device, in the kernel if it supports that, else by
 * wireguard-go. VXLAN devices of encrypted networks are bound to it. Without it they do not exist,
 * so nothing is sent unencrypted.
 */
export class Tunnel {
  readonly #commands: Commands
  readonly #keys: Pick<WireguardKeys, 'current'>
  /** Restarted handshakes by public key, since the device was created. */
  readonly #calls = new Map<string, number>()
  /** Addresses on networks without VXLAN last configured for each peer, by public key. */
  readonly #stations = new Map<string, readonly string[]>()

  constructor(commands: Commands, keys: Pick<WireguardKeys, 'current'>) {
    this.#commands = commands
    this.#keys = keys
  }

  /**
   * Creates the device if needed and configures its peers.
   * @param link the existing device; undefined: there is none
   * @param listed the node's public key in the managers' tables; empty: none yet
   * @throws StatusError FailedPrecondition that names what the host lacks; Internal with a tool's
   * message
   */
  async apply(
    { mtu, peers }: TunnelPlan,
    link: LinkState | undefined,
    listed: string,
  ): Promise<TunnelResult> {
    const changed: string[] = []
    if (link === undefined) {
      await this.#make()
      this.#calls.clear()
      changed.push('device')
    }
    const privateKey = await this.#keys.current(listed)
    const state = await this.state()
    const differences = tunnelDifferences(state, publicKeyOf(privateKey), peers)
    if (differences.length > 0) {
      // No session survives a change of the node's own key. setconf recreates the peers, which
      // starts new sessions at once.
      const isRekeyed = state.publicKey !== publicKeyOf(privateKey)
      await this.#configure(isRekeyed ? 'setconf' : 'syncconf', tunnelConfig(privateKey, peers))
      changed.push(...differences)
    }
    if (link?.mtu !== mtu || !link.up) {
      const device = WIREGUARD_DEVICE
      await this.#must(['ip', 'link', 'set', device, 'mtu', String(mtu), 'up'])
      // The host reaches the sources of the tunnel's packets by another device. A loose check
      // accepts them, but only on a device that has an address.
      await this.#must(['ip', 'addr', 'replace', TUNNEL_ADDRESS, 'dev', device, 'scope', 'link'])
      await this.#must(['sysctl', '-q', '-w', `net.ipv4.conf.${device}.rp_filter=2`])
    }
    this.#stations.clear()
    for (const { publicKey, stations } of peers) this.#stations.set(publicKey, stations)
    // Peers replace their keys regularly.
    for (const key of this.#calls.keys()) if (!this.#stations.has(key)) this.#calls.delete(key)
    const silent = this.#silent(peers, state)
    if (changed.length === 0) for (const peer of silent) await this.#call(peer)
    return { changed, isCalling: silent.length > 0 }
  }

  /**
   * Updates the accepted addresses of peers from the difference between two partial plans with the
   * same peers.
   * @throws as apply()
   */
  async amend(before: TunnelPlan | undefined, after: TunnelPlan | undefined): Promise<void> {
    const words: string[] = []
    for (const [at, peer] of (after?.peers ?? []).entries()) {
      const [was, is] = [new Set(before?.peers[at]?.stations), new Set(peer.stations)]
      const came = [...is].filter(address => !was.has(address))
      if (came.length === 0 && was.size === is.size) continue
      const kept = (this.#stations.get(peer.publicKey) ?? []).filter(
        address => is.has(address) || !was.has(address),
      )
      const stations = [...new Set([...kept, ...came])]
      this.#stations.set(peer.publicKey, stations)
      words.push(...allowedWords({ ...peer, stations }))
    }
    if (words.length > 0) await this.#must(['wg', 'set', WIREGUARD_DEVICE, ...words])
  }

  /**
   * Peers without any session so far whose handshake this node has to restart. Two nodes that learn
   * of each other at the same moment both start one, and each drops its own for the other's.
   * WireGuard then waits 5 s before it tries again (measured; more likely on busy hosts).
   */
  #silent(peers: readonly TunnelPeer[], state: TunnelState): readonly TunnelPeer[] {
    return peers.filter(
      ({ publicKey, isCalled }) =>
        isCalled &&
        (state.peers.get(publicKey)?.handshakeS ?? 0) === 0 &&
        (this.#calls.get(publicKey) ?? 0) < MAX_CALLS,
    )
  }

  /** Removes and adds the peer, which makes WireGuard send a handshake at once. */
  async #call(peer: TunnelPeer): Promise<void> {
    this.#calls.set(peer.publicKey, (this.#calls.get(peer.publicKey) ?? 0) + 1)
    await this.#must(['wg', 'set', WIREGUARD_DEVICE, 'peer', peer.publicKey, 'remove'])
    await this.#must(['wg', 'set', WIREGUARD_DEVICE, ...peerWords(peer)])
  }

  /** @throws StatusError when the device or `wg` is missing */
  async state(): Promise<TunnelState> {
    return parseTunnel(await this.#must(['wg', 'show', WIREGUARD_DEVICE, 'dump']))
  }

  /** Removes the device when no network of this node is encrypted. */
  async remove(): Promise<void> {
    await this.#must(['ip', 'link', 'del', WIREGUARD_DEVICE])
  }

  async #make(): Promise<void> {
    const add = ['ip', 'link', 'add', WIREGUARD_DEVICE, 'type', 'wireguard']
    const { code, stderr } = await this.#commands.run(add, undefined, TIMEOUT_MS)
    if (code === 0) return
    try {
      await this.#must(['wireguard-go', WIREGUARD_DEVICE])
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
      throw new StatusError(
        'FailedPrecondition',
        `the kernel has no WireGuard (${stderr.trim()}) and ${messageOf(error)}; install wireguard-go, or load the module wireguard`,
        { cause: error },
      )
    }
  }

  /**
   * `wg` opens its configuration by file name. Node gives child processes a socket as standard
   * input, which cannot be opened by name, so a pipe goes between.
   */
  async #configure(verb: 'setconf' | 'syncconf', config: string): Promise<void> {
    await this.#must(['sh', '-c', `cat | wg ${verb} ${WIREGUARD_DEVICE} /dev/stdin`], config)
  }

  async #must(argv: readonly string[], input?: string): Promise<string> {
    const { code, stdout, stderr } = await this.#commands.run(argv, input, TIMEOUT_MS)
    if (code === 0) return stdout
    throw new StatusError(
      'Internal',
      `${argv.slice(0, 4).join(' ')}: ${stderr.trim().slice(0, 300)}`,
    )
  }
}

import { StatusError, hasCode, messageOf } from '../../../runtime/errors.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import type { Commands } from '../../tools/commands.ts'
import type { LinkState } from '../kernel/kernel.ts'
import {
  allowedIpsArgs,
  parseTunnel,
  peerArgs,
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
 * Maximum number of handshake retries for an unresponsive peer. The agent retries once per
 * reconcile pass. After this many retries, it relies on WireGuard's built-in retry every 5 s.
 */
const MAX_HANDSHAKE_RETRIES = 5
/** Address of the tunnel device. It is the same on every node and never receives traffic. */
const TUNNEL_ADDRESS = '169.254.47.91/32'

export interface TunnelResult {
  /** Descriptions of the differences that were repaired. */
  readonly changed: readonly string[]
  /** Whether another reconciliation pass is needed soon to retry WireGuard handshakes. */
  readonly isCalling: boolean
}

/**
 * The local end of all tunnels: a single WireGuard device, provided by the kernel if supported and
 * by wireguard-go otherwise. The VXLAN devices of encrypted networks are bound to this device and
 * cannot exist without it, so nothing is sent unencrypted.
 */
export class Tunnel {
  readonly #commands: Commands
  readonly #keys: Pick<WireguardKeys, 'current'>
  /** Number of handshake retries since the device was created, by peer public key. */
  readonly #handshakeRetries = new Map<string, number>()
  /** The routed (non-VXLAN) addresses most recently configured for each peer, by public key. */
  readonly #stations = new Map<string, readonly string[]>()

  constructor(commands: Commands, keys: Pick<WireguardKeys, 'current'>) {
    this.#commands = commands
    this.#keys = keys
  }

  /**
   * Creates the device if needed and configures its peers.
   * @param link the existing device, if any
   * @param listed the node's public key in the managers' tables, or empty if there is none yet
   * @throws StatusError FailedPrecondition if the host has no WireGuard support; Internal if a
   * command fails
   */
  async apply(
    { mtu, peers }: TunnelPlan,
    link: LinkState | undefined,
    listed: string,
  ): Promise<TunnelResult> {
    const changed: string[] = []
    if (link === undefined) {
      await this.#createDevice()
      this.#handshakeRetries.clear()
      changed.push('device')
    }
    const privateKey = await this.#keys.current(listed)
    const state = await this.state()
    const differences = tunnelDifferences(state, publicKeyOf(privateKey), peers)
    if (differences.length > 0) {
      // Changing the node's key invalidates all sessions. setconf recreates the peers, which starts
      // new sessions immediately.
      const isRekeyed = state.publicKey !== publicKeyOf(privateKey)
      await this.#configure(isRekeyed ? 'setconf' : 'syncconf', tunnelConfig(privateKey, peers))
      changed.push(...differences)
    }
    if (link?.mtu !== mtu || !link.up) {
      const device = WIREGUARD_DEVICE
      await this.#run(['ip', 'link', 'set', device, 'mtu', String(mtu), 'up'])
      // The host's route back to the source address of a tunnelled packet uses a different device.
      // Loose reverse path filtering accepts such packets, but only if the receiving device has an
      // address.
      await this.#run(['ip', 'addr', 'replace', TUNNEL_ADDRESS, 'dev', device, 'scope', 'link'])
      await this.#run(['sysctl', '-q', '-w', `net.ipv4.conf.${device}.rp_filter=2`])
    }
    this.#stations.clear()
    for (const { publicKey, stations } of peers) this.#stations.set(publicKey, stations)
    // Discard the retry counts of old keys, because peers rotate their keys regularly.
    for (const key of this.#handshakeRetries.keys())
      if (!this.#stations.has(key)) this.#handshakeRetries.delete(key)
    const stalled = this.#stalledPeers(peers, state)
    if (changed.length === 0) for (const peer of stalled) await this.#retryHandshake(peer)
    return { changed, isCalling: stalled.length > 0 }
  }

  /**
   * Makes `natAddress` the only address of the device, apart from the fixed one.
   * @param present the device's current IPv4 addresses, as CIDRs
   */
  async holdNatAddress({ natAddress }: TunnelPlan, present: readonly string[]): Promise<void> {
    const device = ['dev', WIREGUARD_DEVICE]
    const wanted = natAddress === undefined ? undefined : `${natAddress}/32`
    for (const cidr of present)
      if (cidr !== wanted && cidr !== TUNNEL_ADDRESS)
        await this.#run(['ip', 'addr', 'del', cidr, ...device])
    // With host scope, the kernel never chooses the address as the source of other traffic.
    if (wanted !== undefined && !present.includes(wanted))
      await this.#run(['ip', 'addr', 'replace', wanted, ...device, 'scope', 'host'])
  }

  /**
   * Updates the peers' allowed IPs based on the difference between two partial plans that have the
   * same peers.
   * @throws the same errors as apply()
   */
  async amend(before: TunnelPlan | undefined, after: TunnelPlan | undefined): Promise<void> {
    const args: string[] = []
    for (const [at, peer] of (after?.peers ?? []).entries()) {
      const [was, is] = [new Set(before?.peers[at]?.stations), new Set(peer.stations)]
      const added = [...is].filter(address => !was.has(address))
      if (added.length === 0 && was.size === is.size) continue
      const kept = (this.#stations.get(peer.publicKey) ?? []).filter(
        address => is.has(address) || !was.has(address),
      )
      const stations = [...new Set([...kept, ...added])]
      this.#stations.set(peer.publicKey, stations)
      args.push(...allowedIpsArgs({ ...peer, stations }))
    }
    if (args.length > 0) await this.#run(['wg', 'set', WIREGUARD_DEVICE, ...args])
  }

  /**
   * Returns the peers that have no session yet and whose handshake this node must retry. If two
   * nodes discover each other at the same moment, both start a handshake and each abandons its own
   * in favour of the other's. WireGuard then waits 5 s before retrying. This has been observed in
   * practice and is more likely on busy hosts.
   */
  #stalledPeers(peers: readonly TunnelPeer[], state: TunnelState): readonly TunnelPeer[] {
    return peers.filter(
      ({ publicKey, isCalled }) =>
        isCalled &&
        (state.peers.get(publicKey)?.handshakeS ?? 0) === 0 &&
        (this.#handshakeRetries.get(publicKey) ?? 0) < MAX_HANDSHAKE_RETRIES,
    )
  }

  /** Removes and re-adds the peer, which makes WireGuard send a handshake immediately. */
  async #retryHandshake(peer: TunnelPeer): Promise<void> {
    this.#handshakeRetries.set(
      peer.publicKey,
      (this.#handshakeRetries.get(peer.publicKey) ?? 0) + 1,
    )
    await this.#run(['wg', 'set', WIREGUARD_DEVICE, 'peer', peer.publicKey, 'remove'])
    await this.#run(['wg', 'set', WIREGUARD_DEVICE, ...peerArgs(peer)])
  }

  /** @throws StatusError when the device or `wg` is missing */
  async state(): Promise<TunnelState> {
    return parseTunnel(await this.#run(['wg', 'show', WIREGUARD_DEVICE, 'dump']))
  }

  /** Removes the WireGuard device. Called when this node has no encrypted networks. */
  async remove(): Promise<void> {
    await this.#run(['ip', 'link', 'del', WIREGUARD_DEVICE])
  }

  async #createDevice(): Promise<void> {
    const add = ['ip', 'link', 'add', WIREGUARD_DEVICE, 'type', 'wireguard']
    const { code, stderr } = await this.#commands.run(add, undefined, TIMEOUT_MS)
    if (code === 0) return
    try {
      await this.#run(['wireguard-go', WIREGUARD_DEVICE])
    } catch (error) {
      if (!hasCode(error, 'NotFound')) throw error
      throw new StatusError(
        'FailedPrecondition',
        `the kernel does not support WireGuard (${stderr.trim()}) and ${messageOf(error)}; install wireguard-go, or load the wireguard kernel module`,
        { cause: error },
      )
    }
  }

  /**
   * `wg` opens its configuration by path. Node.js gives child processes a socket as standard input,
   * which cannot be opened by path, so the input is piped through `cat`.
   */
  async #configure(verb: 'setconf' | 'syncconf', config: string): Promise<void> {
    await this.#run(
      shellCommand(`cat | wg ${verb} ${WIREGUARD_DEVICE} /dev/stdin`),
      config,
      `wg ${verb}`,
    )
  }

  async #run(
    argv: readonly string[],
    input?: string,
    name = argv.slice(0, 4).join(' '),
  ): Promise<string> {
    const { code, stdout, stderr } = await this.#commands.run(argv, input, TIMEOUT_MS)
    if (code === 0) return stdout
    // wireguard-go prints a banner to standard error, and its errors to standard output.
    const output = (argv[0] === 'wireguard-go' && stdout) || stderr
    throw new StatusError('Internal', `${name}: ${output.trim().slice(0, 300)}`)
  }
}

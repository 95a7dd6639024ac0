import type { Random } from '../../../runtime/random.ts'
import type { Commands } from '../../tools/commands.ts'
import { chain, tableText } from '../nft/text.ts'
import { runOrThrow } from '../nft/own-table.ts'
import { BRIDGE_PREFIX, type NetworkPlan } from '../plan/plan.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'

// Detects whether an encrypted network's frames leave this host unencrypted. The packets of each
// probe contain a unique marker. Two rules in the postrouting hook count packets with that marker:
// one rule for the tunnel device and one for all other devices.

const TABLE = 'skein-doctor'
const MARKER_BYTES = 16
/**
 * Offset of the ping payload pattern from the start of the ICMP header, in bytes. The pattern
 * follows the header and ping's timestamp.
 */
const MARKER_AT = 8 + 16
/**
 * Number of bytes between the start of the outer UDP header and the inner ICMP header of a VXLAN
 * packet: UDP 8, VXLAN 8, Ethernet 14, IPv4 20.
 */
const VXLAN_HEADERS = 8 + 8 + 14 + 20

/**
 * How many of a probe's packets were sent through the tunnel, and how many through other devices.
 */
export interface ProbePacketCounts {
  readonly tunnelled: number
  readonly plain: number
}

/**
 * Creates unique payload markers for probe packets, and the firewall rules that count the marked
 * packets. The caller must call `close`.
 */
export class WireWatch {
  readonly #commands: Commands
  readonly #markers: readonly string[]

  private constructor(commands: Commands, markers: readonly string[]) {
    this.#commands = commands
    this.#markers = markers
  }

  /** @throws Error with nft's message */
  static async open(
    commands: Commands,
    random: Random,
    probed: readonly Pick<NetworkPlan, 'routed'>[],
  ): Promise<WireWatch> {
    const markers = probed.map(() => Buffer.from(random.bytes(MARKER_BYTES)).toString('hex'))
    const rules = probed.flatMap(({ routed }, at) => {
      const place = (MARKER_AT + (routed ? 0 : VXLAN_HEADERS)) * 8
      const marked = `@th,${place},${MARKER_BYTES * 8} 0x${markers[at]} counter`
      const protocol = `meta l4proto ${routed ? 'icmp' : 'udp'}`
      return [
        `${protocol} oifname "${WIREGUARD_DEVICE}" ${marked}`,
        // Exclude bridges: a packet to a bridge stays on this node.
        `${protocol} oifname != "${WIREGUARD_DEVICE}" oifname != "${BRIDGE_PREFIX}*" ${marked}`,
      ]
    })
    const hook = 'type filter hook postrouting priority 300; policy accept;'
    const parts = [chain('leaving', hook, rules)]
    const text = tableText({ family: 'ip', name: TABLE, parts })
    await runOrThrow(commands, ['nft', '-f', '-'], text)
    return new WireWatch(commands, markers)
  }

  /** Returns the hex marker that identifies a probe's packets. */
  marker(at: number): string | undefined {
    return this.#markers[at]
  }

  /** Returns the packet counts of each probe. @throws Error with nft's message */
  async seen(): Promise<readonly ProbePacketCounts[]> {
    const stdout = await runOrThrow(this.#commands, ['nft', 'list', 'table', 'ip', TABLE])
    const counts = [...stdout.matchAll(/counter packets (\d+)/g)].map(([, count]) => Number(count))
    return this.#markers.map((_, at) => ({
      tunnelled: counts[2 * at] ?? 0,
      plain: counts[2 * at + 1] ?? 0,
    }))
  }

  async close(): Promise<void> {
    await runOrThrow(this.#commands, ['nft', 'delete', 'table', 'ip', TABLE])
  }
}

/**
 * Returns an error message if the packet counts show a problem, or an empty string if all packets
 * went through the tunnel.
 */
export function describeLeak({ tunnelled, plain }: ProbePacketCounts): string {
  if (plain > 0) return `${plain} packets left this node unencrypted`
  return tunnelled > 0 ? '' : 'no packets were seen entering the tunnel'
}

// Observes the data path of a real host. The kernel records in nftables sets where overlay packets
// go and come from, and `ping` sends the probes, which the remote kernel answers.
import type { Clock } from '../../../runtime/clock.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import {
  NO_TRAFFIC,
  type PathProber,
  type ProbeOutcome,
  type ProbeTarget,
  type RecentTraffic,
} from '../../reachability/types.ts'
import type { Commands } from '../../tools/commands.ts'
import { parsePing } from '../doctor/ping.ts'
import { parseListing } from '../nft/listing.ts'
import { runOrThrow, TIMEOUT_MS } from '../nft/own-table.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { ENCRYPTED_VXLAN_PORT, VXLAN_PORT } from '../../../services/net/reserved-ports.ts'

/** Separate from Skein's main table, where changing elements would count as drift. */
const TABLE = 'ip skein_paths'
/** Longer than a delayed TCP acknowledgement. */
const UNANSWERED_MS = 250
const RELOAD_MS = 10_000
const PACKETS_PER_SECOND = 5
/** A `ping` that was starved of CPU sends fewer packets, and may exit without reading a reply. */
const MIN_LOST_PACKETS = 4

const SET = '{ type ipv4_addr; flags dynamic,timeout; timeout 2s; size 16384; }'
/** Bit 312 of a VXLAN packet's UDP header is the protocol of the inner IP packet. 1 is ICMP. */
const INNER_PROTOCOL = '@th,312,8'

/**
 * Every packet passes these chains, so most leave early. VXLAN packets are untracked, and never
 * established. Pings are not recorded, or probes would cause more probes.
 * @param toTask matches the connections to tasks that pass the hook
 */
function chains(hook: string, device: string, record: string, toTask: string): string {
  return `chain ${hook}_tunnel {
    udp dport ${ENCRYPTED_VXLAN_PORT} ${INNER_PROTOCOL} 1 return
    meta l4proto != icmp update ${record}
  }
  chain ${hook} {
    type filter hook ${hook} priority filter; policy accept;
    ${device} "${WIREGUARD_DEVICE}" jump ${hook}_tunnel
    ct state established accept
    udp dport ${VXLAN_PORT} ${INNER_PROTOCOL} != 1 update ${record} accept
    ct state new ct status confirmed ${toTask} update @retried { ip daddr }
  }`
}

const REMOVAL = `add table ${TABLE}\ndelete table ${TABLE}\n`
const DEFINITION = `${REMOVAL}table ${TABLE} {
  set sent ${SET}
  set heard ${SET}
  set retried ${SET}
  ${chains('prerouting', 'iifname', '@heard { ip saddr }', 'ct status dnat')}
  ${chains('postrouting', 'oifname', '@sent { ip daddr }', 'oifname "ov*"')}
}
`

export interface KernelProberDeps {
  readonly clock: Clock
  readonly commands: Commands
  readonly files: Pick<KernelFiles, 'read'>
}

export class KernelProber implements PathProber {
  readonly #deps: KernelProberDeps
  #counters = ''
  #load: { readonly atMs: number; readonly done: Promise<unknown> } | undefined
  #isLoaded = false

  constructor(deps: KernelProberDeps) {
    this.#deps = deps
  }

  async traffic(): Promise<RecentTraffic> {
    const { commands, files } = this.#deps
    if (!this.#isLoaded) await this.#loadTable()
    // On an idle node, reading the device counters is much cheaper than asking nft.
    const counters = (files.read('/proc/net/dev')?.match(/^ *ov[bxw].*$/gm) ?? []).join()
    if (counters !== '' && counters === this.#counters) return NO_TRAFFIC
    this.#counters = counters
    try {
      // The flag has no effect on the sets. It selects a process that prints expiry times.
      const query = `list table ${TABLE}\n`
      return parseTraffic(
        await runOrThrow(commands.quick ?? commands, ['nft', '-y', '-f', '-'], query),
      )
    } catch (error) {
      this.#isLoaded = false
      throw error
    }
  }

  async probe({ source, address }: ProbeTarget, seconds: number): Promise<ProbeOutcome> {
    // With a deadline, ping keeps sending until it has received the requested number of replies.
    const times = ['-c', '1', '-i', String(1 / PACKETS_PER_SECOND), '-w', String(seconds)]
    const argv = ['ping', '-n', '-q', ...times, '-I', source, address]
    const result = await this.#deps.commands.run(argv, undefined, TIMEOUT_MS).catch(() => undefined)
    if (result === undefined) return 'unknown'
    const { sent, received } = parsePing(result.stdout, result.stderr)
    if (received > 0) return 'answered'
    return sent >= MIN_LOST_PACKETS || / \+\d+ errors/.test(result.stdout) ? 'lost' : 'unknown'
  }

  async release(): Promise<void> {
    if (this.#load === undefined) return
    this.#load = undefined
    this.#isLoaded = false
    // A table that is left behind affects no packet, and is replaced when it is needed again.
    await runOrThrow(this.#deps.commands, ['nft', '-f', '-'], REMOVAL).catch(() => undefined)
  }

  /** Repeats the previous error until it is time for another attempt. */
  async #loadTable(): Promise<void> {
    const { clock, commands } = this.#deps
    const atMs = clock.monotonic()
    if (this.#load === undefined || atMs - this.#load.atMs >= RELOAD_MS)
      this.#load = { atMs, done: runOrThrow(commands, ['nft', '-f', '-'], DEFINITION) }
    await this.#load.done
    this.#isLoaded = true
  }
}

/** All elements have the same timeout, so the one that expires later was updated later. */
function parseTraffic(text: string): RecentTraffic {
  const listing = parseListing(text)
  const expiries = (set: string): ReadonlyMap<string, number> => {
    const elements = (listing.get(`set ${set}`) ?? '').matchAll(
      /(\d+\.\d+\.\d+\.\d+)[^,}]*? expires (?:(\d+)s)?(?:(\d+)ms)?/g,
    )
    return new Map([...elements].map(([, at = '', s = 0, ms = 0]) => [at, +s * 1_000 + +ms]))
  }
  const [sent, heard] = [expiries('sent'), expiries('heard')]
  const unanswered = [...sent].filter(([at, ms]) => ms - (heard.get(at) ?? 0) > UNANSWERED_MS)
  return {
    sent: new Set(sent.keys()),
    unanswered: new Set(unanswered.map(([address]) => address)),
    retried: new Set(expiries('retried').keys()),
  }
}

// A client, such as a load balancer, can use one source port for connections to several nodes. The
// mesh keeps its address, so two of them can reach a task with identical addresses and ports.
// @see docs/decisions/0008-the-client-address-through-the-mesh.md#reused-source-ports
import { messageOf } from '../../../runtime/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Commands } from '../../tools/commands.ts'
import { ENTRANCE_MARK } from '../plan/mesh.ts'
import { upper } from './balance.ts'
import { runOrThrow } from './own-table.ts'

/** Separate from Skein's main table, because its elements must survive that table's replacement. */
const TABLE = 'ip skein_reuse'
/** The source MAC address identifies the entry node. */
const FLOW = 'ether saddr . ip saddr . tcp sport . ip daddr . tcp dport'
const FLOW_TYPE = 'ether_addr . ipv4_addr . inet_service . ipv4_addr . inet_service'
const ENTRY = 'ether saddr . ct mark'
/** The last two bytes of the source MAC address, which are those of the entry node's gateway. */
const ZONE = '@ll,80,16'
const DYNAMIC = 'size 65535; flags dynamic,timeout; timeout 1d;'

const REMOVAL = `add table ${TABLE}\ndelete table ${TABLE}\n`

/** `detect` and `learn` run before and after the `mesh` chain, which marks the entry node. */
function definition(): string {
  const entered = `iifname "ovb*" ${upper(ENTRANCE_MARK)} tcp flags & (syn | ack) == syn`
  // Flushing a table removes its rules, but keeps the elements of its sets.
  return `add table ${TABLE}
flush table ${TABLE}
table ${TABLE} {
  set entries { type ether_addr . mark; ${DYNAMIC} }
  set separated { type ${FLOW_TYPE}; ${DYNAMIC} }
  chain separate {
    type filter hook prerouting priority raw + 10; policy accept;
    iifname "ovb*" ${FLOW} @separated update @separated { ${FLOW} } ct original zone set ${ZONE}
  }
  chain detect {
    type filter hook prerouting priority mangle + 9; policy accept;
    ${entered} ct direction original ${ENTRY} != @entries add @separated { ${FLOW} } drop
  }
  chain learn {
    type filter hook prerouting priority mangle + 11; policy accept;
    ${entered} ct state new update @entries { ${ENTRY} }
  }
}
`
}

/** Gives a connection its own conntrack zone if it collides with one through another node. */
export class PortReuseTable {
  readonly #commands: Commands
  readonly #log: Log
  #isAbsent = false

  constructor(commands: Commands, log: Log) {
    this.#commands = commands
    this.#log = log
  }

  /** Never throws, because the mesh must also work on a kernel without conntrack zones. */
  async apply(hasMesh: boolean): Promise<void> {
    if (!hasMesh && this.#isAbsent) return
    this.#isAbsent = false
    try {
      await runOrThrow(this.#commands, ['nft', '-f', '-'], hasMesh ? definition() : REMOVAL)
      this.#isAbsent = !hasMesh
    } catch (error) {
      this.#log.warn('failed to update the rules for clients that reuse a source port', {
        error: messageOf(error),
      })
    }
  }
}

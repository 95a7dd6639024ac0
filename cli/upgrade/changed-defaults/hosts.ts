// Reads from a host what the previous release's API does not report. The script changes nothing.
import { type Node, NodeState } from '../../../proto/index.ts'
import { splitAddress } from '../../../runtime/address.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { asRoot } from '../../remote/shell.ts'
import { logIn, type UpgradeOptions } from '../hosts.ts'

export interface HostFacts {
  readonly name: string
  /** The user's rules in the chain DOCKER-USER. */
  readonly rules: readonly string[]
  /** The addresses that have connected to the metrics port, other than over loopback. */
  readonly metricsClients: readonly string[]
  /** Why the host could not be read, or ''. */
  readonly error: string
}

/**
 * The daemon does not record who reads its metrics. However, it closes idle connections, and the
 * kernel lists those for another minute. All chains are printed, as DOCKER-USER may not exist.
 */
const SCRIPT = `set -e
iptables -w 5 -S
ss -Htan state connected "sport = :$port"`

const RULE = /^-A DOCKER-USER (.*)$/gm
/** The engine's final rule, and Skein's own rules. */
const BUILT_IN_RULE =
  /^-j RETURN$|^(?:-m connmark --mark 0x4f540000\/0xfffc0000|-i ovb\+ -m physdev --physdev-is-bridged|.* --comment "?skein-\d+"?) -j ACCEPT$/
/** Captures the peer's address, which ss prints as 10.0.0.9, [fd00::9] or [::ffff:10.0.0.9]. */
const CONNECTION = /^[A-Z][\w-]+ +\d+ +\d+ +\S+ +\[?(?:::ffff:)?([^\s\]]+)\]?\S*:\d+ *$/gm
const LOOPBACK = /^(?:127\.|::1$)/

export async function readHost(
  context: CommandContext,
  node: Node,
  options: UpgradeOptions,
): Promise<HostFacts> {
  const name = nodeName(node)
  const unread = (error: string): HostFacts => ({ name, rules: [], metricsClients: [], error })
  if (node.status?.state === NodeState.DOWN) return unread('the node is down')
  const { shell, host } = await logIn(context, node, options)
  if (typeof host === 'string') return unread(host)
  try {
    const { port } = splitAddress(node.description?.metricsAddress ?? '')
    const [program, ...args] = asRoot(shell, SCRIPT, { port: String(port) })
    const output = await context.runProgram(program, args, '')
    const all = (pattern: RegExp): string[] => [
      ...new Set(output.matchAll(pattern).map(([, text = '']) => text)),
    ]
    return {
      name,
      rules: all(RULE).filter(rule => !BUILT_IN_RULE.test(rule)),
      metricsClients: all(CONNECTION).filter(address => !LOOPBACK.test(address)),
      error: '',
    }
  } catch (error) {
    context.interrupt.throwIfAborted()
    return unread(messageOf(error).trim().split('\n').at(-1) ?? '')
  }
}

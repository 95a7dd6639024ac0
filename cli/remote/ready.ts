// Waits for a node to become ready after a join or an upgrade. A node is ready when it can start
// tasks and accepts traffic on published service ports.
import { type Node, NodeState, WaitReason } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { expiryExit, poll, type Polling } from '../wait/poll.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { WaitReporter } from '../wait/reporter.ts'
import { nodeName } from '../../services/kinds/object-names.ts'

const POLL_MS = 500

export interface ReadinessOptions {
  /** Selects the node to wait for. */
  readonly matches: (node: Node) => boolean
  /**
   * An additional readiness check. Returns the reason the node is not ready, or an empty string if
   * it is.
   */
  readonly notReadyReason?: (node: Node) => Promise<string>
  /** How long to wait unless --timeout is given. */
  readonly limitMs: number
  readonly timeoutMs: number | undefined
  /** The error message to use on timeout. */
  readonly failure: string
}

/**
 * Waits until a node is ready. Tolerates leader changes.
 * @throws Failure with the reason if the node is not ready within the timeout
 */
export function untilReady(
  context: CommandContext,
  api: Api,
  { matches, notReadyReason, limitMs, timeoutMs, failure }: ReadinessOptions,
): Promise<Node> {
  let [subject, reason] = ['the node', '']
  const waits = new WaitReporter(context)
  const next = ['skein node ls', 'skein network doctor']
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: timeoutMs ?? limitMs,
    timedOut: () => new Failure(failure, { why: [reason], exit: expiryExit(timeoutMs), next }),
    continues: 'the node is still starting',
    why: () => waits.lines(),
    next,
    check: () => waits.observe(waitOf(WaitReason.WAIT_NODE_READY, { subject, detail: reason })),
  }
  return poll(context, polling, async () => {
    try {
      const node = (await api.control.listNodes({})).nodes.find(matches)
      if (node) subject = nodeName(node)
      // The additional check comes first, because it may show that the daemon has not restarted
      // yet, in which case the node's state describes the previous daemon.
      reason = (node && (await notReadyReason?.(node))) || (await stateOf(api, node))
      return reason === '' ? node : undefined
    } catch (error) {
      reason = messageOf(error)
      return undefined
    }
  })
}

/** Returns the reason the node is not ready, or an empty string if it is. */
async function stateOf(api: Api, node: Node | undefined): Promise<string> {
  if (!node) return 'the node has not registered with the managers'
  if (node.status?.state !== NodeState.NODE_READY)
    return node.status?.message || "the node's daemon is not connected to a manager"
  return portsNotReadyReason(api, node)
}

/**
 * Returns the reason published ports do not work on the node yet. Returns an empty string if they
 * work or no ports are published.
 */
async function portsNotReadyReason(api: Api, node: Node): Promise<string> {
  const { networks } = await api.control.listNetworks({})
  const ingress = networks.find(({ spec, retiring }) => spec?.ingress && !retiring)
  // Nodes only have addresses on the ingress network while some service publishes a port.
  if (!ingress || ingress.gateways.length === 0) return ''
  const request = { networks: [ingress.id], nodes: [node.id] }
  const [result] = (await api.control.checkNetworks(request)).nodes
  const condition = result?.report?.networks.find(({ networkId }) => networkId === ingress.id)
  if (!condition)
    return result?.error || 'the node has not received the published port configuration yet'
  return condition.refused || condition.differences.join('; ')
}

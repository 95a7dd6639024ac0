// On slow disks, an election and a registration together can take longer than a volume lease lasts.
// @see docs/design/dispatcher.md#slow-registrations
import { type Node, type NodeDescription, NodeState } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { DispatcherSession } from './session.ts'

/** Shorter than the time for which an agent prefers the direct route (SETTLE_MS in detour.ts). */
const RECEIVED_MS = 200
const REPEAT_MS = 4_000
/** How long a session waits for its registration before it may open without it. */
const STORE_WAIT_MS = 1_000

/** Sends `received` messages, so that the agent keeps waiting. @returns a function that stops */
export function keepAgentWaiting(clock: Clock, session: DispatcherSession): () => void {
  const send = (): void => {
    if (session.hasEnded) return
    session.send({ received: { repeats: true } })
    cancel = clock.after(REPEAT_MS, send)
  }
  let cancel = clock.after(RECEIVED_MS, send)
  return () => cancel()
}

/**
 * Resolves with the node as soon as its session may open, and thereby renew its lease.
 * @throws the error of `registration`, if it fails before then
 */
export function untilAdmitted(
  { clock, store, confirmLeadership }: LoopDeps,
  nodeId: string,
  reported: NodeDescription,
  registration: Promise<Node>,
): Promise<Node> {
  if (!confirmLeadership) return registration
  return new Promise((resolve, reject) => {
    const admit = (): void => {
      const node = store.view(tx => tx.get('node', nodeId))
      if (node && mayResume(node, reported)) resolve(node)
    }
    // A deposed leader has outdated assignments. Without a confirmation, the registration decides.
    const cancel = clock.after(STORE_WAIT_MS, () => {
      confirmLeadership().then(admit, () => undefined)
    })
    registration.then(resolve, reject).finally(cancel)
  })
}

/** Whether the stored node already keeps every leader from giving its volumes to another node. */
function mayResume({ status, description }: Node, reported: NodeDescription): boolean {
  // A node without a platform has never registered.
  if (!description?.platform || status?.state === NodeState.DOWN) return false
  return !description.leaseReleased && description.hasWatchdog === reported.hasWatchdog
}

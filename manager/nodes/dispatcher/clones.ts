// Decides which host keeps a node's identity when two agents claim it.
import { type AgentInstance, type Node, NodeState } from '../../../proto/index.ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { CLONE_REMEDY } from '../../../services/node/clone.ts'
import { hostOfAddress } from '../../../services/node/node.ts'
import type { SessionRegistry } from './session-registry.ts'
import type { DispatcherSession } from './session.ts'

/** How long a connected agent has to respond to a challenge. */
const CHALLENGE_MS = 1_000
/**
 * How long a node must have been silent before another machine can take its identity. It is shorter
 * than the default grace period, so that a node that restarts on new hardware is not marked DOWN.
 */
const SILENT_MS = 8_000
/** The same delay after a leader change. It is shorter than the timeout for registering. */
const NEW_LEADER_MS = 5_000
/** An agent that has run for this long is not displaced merely because another one is older. */
const ESTABLISHED_MS = 300_000
const POLL_MS = 50

export interface ClaimDeps {
  readonly clock: Clock
  readonly roster: Pick<SessionRegistry, 'get' | 'contact'>
  /** When this manager became the leader (monotonic ms). */
  readonly leadingSinceMs: number
  node(id: string): Node | undefined
  cloneSeen(nodeId: string, address: string): void
}

/** Whether the claimant is the original, given that both agents are running. */
export function displaces(claimant: AgentInstance, holder: AgentInstance): boolean {
  if (claimant.moved !== holder.moved) return holder.moved
  return holder.ageMs < ESTABLISHED_MS && claimant.ageMs > holder.ageMs
}

/**
 * Resolves when `session` may become its node's session, or has closed. If another agent has the
 * node's session and is still running, one of the two is rejected as a clone.
 * @throws StatusError AlreadyExists with the reason `clone`; Aborted if the same agent has already
 * opened a later session
 */
export async function checkClaim(deps: ClaimDeps, session: DispatcherSession): Promise<void> {
  const { clock, roster } = deps
  const { instance: claimant, nodeId } = session
  if (!claimant) return
  let challenged: { holder: DispatcherSession; responses: number; untilMs: number } | undefined
  while (!session.hasEnded) {
    const holder = roster.get(nodeId)
    if (holder?.instance?.id === claimant.id) {
      if (holder.instance.attempt < claimant.attempt) return
      throw new StatusError('Aborted', 'a newer session replaced this one')
    }
    if (!holder?.instance) challenged = undefined
    else if (challenged?.holder !== holder) {
      challenged = {
        holder,
        responses: holder.responses,
        untilMs: clock.monotonic() + CHALLENGE_MS,
      }
      holder.send({ challenge: {} })
    } else if (holder.responses > challenged.responses) {
      if (!displaces(claimant, holder.instance)) throw rejection(deps, session, holder)
      return holder.end(rejection(deps, holder, session))
    }
    const movedMs = claimant.moved ? abandonedMs(deps, nodeId) : -Infinity
    const nowMs = clock.monotonic()
    if (nowMs >= Math.max(challenged?.untilMs ?? -Infinity, movedMs)) return
    await sleep(clock, POLL_MS)
  }
}

/** Returns the time (monotonic ms) at which the node's previous machine is presumed to be gone. */
function abandonedMs(deps: ClaimDeps, nodeId: string): number {
  const contact = deps.roster.contact(nodeId)
  if (contact) return contact.heardMs + SILENT_MS
  const isDown = deps.node(nodeId)?.status?.state === NodeState.DOWN
  return isDown ? -Infinity : deps.leadingSinceMs + NEW_LEADER_MS
}

function rejection(
  deps: ClaimDeps,
  clone: DispatcherSession,
  original: DispatcherSession,
): StatusError {
  deps.cloneSeen(clone.nodeId, clone.address)
  return new StatusError(
    'AlreadyExists',
    `this host is a clone of node ${clone.nodeId}, which is running at ${hostOfAddress(original.address)}, so its tasks were stopped; ${CLONE_REMEDY}`,
    { reason: 'clone' },
  )
}

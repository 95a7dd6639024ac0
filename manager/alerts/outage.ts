// Decides what a manager reports when it cannot confirm that the cluster has a leader.
import type { AlertChannel, Event, GetManagerStatusResponse } from '../../proto/index.ts'
import { namesText } from '../../services/format/counted.ts'
import { NO_LEADER_EFFECT, noLeaderFinding } from '../../services/status/leader.ts'
import type { Finding } from '../../services/status/problem.ts'

/** A leader marks a cut-off node as down within this time before the node's own alert. */
const REPORTED_MS = 60_000

export interface Outage {
  readonly finding: Finding
  /** Of the managers that reach each other, only one sends the alert. */
  readonly isSender: boolean
}

/** Returns undefined if another manager has a leader, which then reports this manager instead. */
export function leaderlessOutage({
  raftId,
  managers,
  oneSuffices,
}: Pick<GetManagerStatusResponse, 'raftId' | 'managers' | 'oneSuffices'>): Outage | undefined {
  const peers = managers.filter(each => each.raftId !== raftId && each.facts)
  // With etcd, a manager that has lost its connection still names the last leader that it knew.
  const isLed = peers.some(
    ({ facts }) => facts?.role === 'leader' || (!oneSuffices && facts?.leader !== 0),
  )
  if (isLed) return undefined
  const names = (list: typeof managers): string =>
    namesText(list.map(({ hostname, address }) => hostname || address))
  const own = names(managers.filter(each => each.raftId === raftId))
  const lost = managers.filter(({ facts }) => !facts)
  // A manager that is cut off cannot tell whether the others have a leader.
  const message =
    lost.length === 0
      ? `has no leader; ${NO_LEADER_EFFECT}`
      : `has no leader that ${own} can reach, and no response from ${names(lost)}; unless only the network to ${own} has failed, quorum is lost: ${NO_LEADER_EFFECT}`
  return {
    finding: { ...noLeaderFinding(oneSuffices, managers), message },
    isSender: peers.every(each => each.raftId > raftId),
  }
}

/**
 * Discards an undelivered alert about a missing leader if a leader marked this manager's node as
 * down in the meantime. Only this manager was cut off then, which that leader has reported.
 */
export function withoutRefuted(
  channel: AlertChannel,
  events: readonly Event[],
  nodeId: string,
): AlertChannel {
  const [unsent] = channel.queue
  if (!unsent?.items.some(({ code, state }) => code === 'no-leader' && state === 'firing'))
    return channel
  const isRefuted = events.some(
    ({ objectId, action, atMs }) =>
      objectId === nodeId && action === 'down' && Math.abs(unsent.timeMs - atMs) < REPORTED_MS,
  )
  return isRefuted ? { ...channel, open: [], queue: [] } : channel
}

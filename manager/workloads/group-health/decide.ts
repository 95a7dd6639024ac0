// Decides for how long an unhealthy member keeps running.
// @see docs/design/groups.md#unhealthy-members
import { type Service, type Task, TaskState } from '../../../proto/index.ts'
import type { PeerHealth } from '../../../services/group/health.ts'
import type { GroupMember } from '../../../services/group/members.ts'
import { observedState } from '../../../services/task/task.ts'
import { isUpdating } from '../../../services/release/update.ts'
import { groupSettings } from '../../../services/group/settings.ts'

/** How long a member may take to rejoin healthy peers, in addition to two health checks. */
export const REJOIN_MS = 30_000
/** How long several unhealthy members may take to form a quorum. */
const FORMING_MS = 120_000
/** The engine's default. The interval of an image's health check is not known here. */
const DEFAULT_INTERVAL_MS = 30_000

export interface UnhealthyMember {
  readonly task: Task
  readonly service: Service
  readonly peers: PeerHealth
  /** Whether a peer may have been down since the member became unhealthy. */
  readonly followsOutage: boolean
  /** How long the leader may take to notice that a node is lost. */
  readonly detectionMs: number
}

/** Returns for how long the member is spared while its peers stay as they are. */
export function sparedForMs(member: UnhealthyMember): number {
  const { task, service, peers, followsOutage, detectionMs } = member
  // Replicas of a site with a volume each are rarely a quorum, and a hung one needs its restart.
  const mayBeSite = service.spec?.routes.length && groupSettings(service.spec).name === undefined
  if (peers.down.length > 0) return mayBeSite ? FORMING_MS : Infinity
  const isOnlyOne = peers.unhealthy.length === 0
  const wasHealthy = observedState(task) === TaskState.RUNNING
  const isNew = isOnTrial(service, task)
  // A bad release has to fail while its update is still being watched.
  if (isNew && !followsOutage && (isOnlyOne || wasHealthy)) return detectionMs
  const { intervalMs, startPeriodMs = 0 } = task.spec?.container?.healthcheck ?? {}
  const checksMs = 2 * (intervalMs || DEFAULT_INTERVAL_MS) + (followsOutage ? startPeriodMs : 0)
  return Math.max(detectionMs, (isOnlyOne ? REJOIN_MS : FORMING_MS) + checksMs)
}

/** Returns for how long a task outside a group may fail its first checks before its deploy fails. */
export function firstCheckLimitMs(service: Service, task: Task): number {
  // The first task of a service may only be waiting for another service.
  return isOnTrial(service, task) ? 0 : FORMING_MS
}

/** Whether a peer has just returned. A health check may report its absence only afterwards. */
export function hasNewPeer(own: Task, members: readonly GroupMember[], nowMs: number): boolean {
  const sinceMs = Math.max(own.status?.runningAtMs || Infinity, nowMs - REJOIN_MS)
  return members.some(({ task }) => (task.status?.runningAtMs ?? 0) > sinceMs)
}

function isOnTrial(service: Service, { specVersion }: Task): boolean {
  if (service.watch && !service.watch.ended) return specVersion > service.watch.workingVersion
  return isUpdating(service) && specVersion === service.meta?.specVersion
}

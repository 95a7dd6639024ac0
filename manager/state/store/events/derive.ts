// Derives cluster events from store changes. This must be deterministic, so it uses no clocks or
// random numbers.
import {
  DeployState,
  NodeRole,
  NodeState,
  Reachability,
  RolloutVerdict,
  TaskState,
  UpdateState,
  type Node,
  type Revision,
  type Service,
  type Task,
  type Volume,
  type VolumeMove,
  NodeAvailability,
  RolloutCode,
  RolloutStage,
} from '../../../../proto/index.ts'
import { cloneNotice } from '../../../../services/node/clone.ts'
import { outcomeLines } from '../../../../services/release/deploy-outcome.ts'
import { nameOf, specName, nodeName, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { reasonText } from '../../../../services/release/rollout-text.ts'
import { setAsideFrom } from '../../../../services/data/set-aside.ts'
import { modeName, desiredReplicas } from '../../../../services/service/service.ts'
import {
  isTerminal,
  isDesired,
  observedState,
  stateName,
  taskName,
} from '../../../../services/task/task.ts'
import { boundDirectory, leftDirectoryNote } from '../../../../services/data/bound-volume.ts'
import { isPaused } from '../../../../services/release/update.ts'
import { describeLoss } from '../../../../services/backup/volume-policy.ts'
import { nodeStateName, availabilityName } from '../../../../services/kinds/enum-names.ts'
import type { StoreChange } from '../types.ts'
import { whyMoved, whyCreated, whyStopped, type EventContext } from './causes.ts'
import { emitMarkEvents } from './data-marks.ts'
import { emitLinkEvents } from './git.ts'
import { emitUnusedVolumes, lostVolumes, unmountedData } from './lost-volumes.ts'
import { type EventSink, subjectOf } from './sink.ts'
import { emitBackupEvents, emitVolumeBackupEvents } from './backups.ts'
import { decisionReason } from '../../../../services/service/autoscale-text.ts'
import { emitAbandonEvent } from './abandoned-data.ts'
import { emitCloneEvents } from './clones.ts'
import { emitCheckpointEvents } from './checkpoints.ts'

/**
 * Emits the events for one change. Bookkeeping changes emit no events. This is called for every
 * write, so it minimizes allocations.
 */
export function emitChangeEvents(change: StoreChange, facts: EventContext, to: EventSink): void {
  switch (change.kind) {
    case 'task':
      return emitTaskEvents(change.before, change.after, facts, to)
    case 'node':
      return emitNodeEvents(change.before, change.after, to)
    case 'service':
      return emitServiceEvents(change.before, change.after, facts, to)
    case 'cluster':
      return emitClusterEvents(change, to)
    case 'network':
    case 'secret':
    case 'config':
    case 'container':
    case 'user':
    case 'role':
    case 'channel':
      return emitObjectEvents(change, to)
    case 'stack':
      emitObjectEvents(change, to)
      emitCloneEvents(change.before, change.after, to)
      return emitCheckpointEvents(change.before, change.after, facts, to)
    case 'link':
      emitObjectEvents(change, to)
      return emitLinkEvents(change.before, change.after, to)
    case 'credential':
      // Emit no events for credentials, because login sessions would flood the event buffer.
      // Credential changes are recorded in the audit log instead.
      return undefined
    case 'revision':
      return emitDeployEvents(change.before, change.after, to)
    case 'path':
      emitAbandonEvent(change, facts, to)
      return emitMarkEvents(change, facts, to)
    case 'source':
      // The stack that refers to the source emits the event.
      return undefined
    case 'certificate':
      return emitCertificateEvents(change, to)
    case 'volume':
      emitObjectEvents(change, to)
      emitMarkEvents(change, facts, to)
      emitAbandonEvent(change, facts, to)
      return emitVolumeEvents(change.before, change.after, facts, to)
    default:
      return change satisfies never
  }
}

function emitTaskEvents(
  before: Task | undefined,
  after: Task | undefined,
  facts: EventContext,
  to: EventSink,
): void {
  // Deleting a task from a slot's history does not emit an event.
  if (!after) return
  emitUnusedVolumes(before, after, facts, to)
  const [was, is] = [before ? observedState(before) : TaskState.NEW, observedState(after)]
  const isMade = before === undefined
  // No stop event is emitted if the task had already terminated, or if a job task's desired state
  // becomes COMPLETE. If no agent is running a task, the task enters the SHUTDOWN state in the same
  // change that sets its desired state.
  const isStopped =
    !isMade && after.desiredState !== before.desiredState && !isDesired(after) && !isTerminal(was)
  const isAssigned = after.nodeId !== '' && before?.nodeId !== after.nodeId
  const isSeen = was !== is && (is === TaskState.RUNNING || isTerminal(is))
  const unresponsive = unacknowledgedBy(before, after)
  const { move } = after
  const isMoved = move !== null && move.sinceMs !== before?.move?.sinceMs
  const staysAfterAll = before?.move?.givenUp === '' ? (move?.givenUp ?? '') : ''
  const { claim } = after
  const evictedBefore = before?.claim?.nodeId === claim?.nodeId ? (before?.claim?.evicted ?? 0) : 0
  const evicts = (claim?.evicted ?? 0) - evictedBefore
  const isQuiet = unresponsive === '' && staysAfterAll === '' && !isMoved && evicts === 0
  if (!isMade && !isStopped && !isAssigned && !isSeen && isQuiet) return
  const subject = {
    kind: 'task',
    id: after.id,
    name: taskName(after),
    serviceId: after.serviceId,
    serviceName: after.serviceName,
    nodeId: after.nodeId,
    nodeName: nodeNameOf(facts, after.nodeId),
  }
  if (isMade) to.tell(subject, 'create', {}, whyCreated(after, facts))
  if (isStopped) {
    const fields = { to: stateName(after.desiredState), detail: after.leaving?.stopFirst ?? '' }
    to.tell(subject, 'stop', fields, whyStopped(after, facts))
  }
  if (isMoved) to.tell(subject, 'move', { to: nodeNameOf(facts, move.nodeId) }, whyMoved(after))
  if (staysAfterAll !== '') to.tell(subject, 'stay', { detail: staysAfterAll })
  if (unresponsive !== '') to.tell(subject, 'withdraw', { detail: unresponsive })
  if (claim && evicts > 0)
    to.tell(subject, 'evict', { from: nodeNameOf(facts, claim.nodeId), to: String(evicts) })
  if (isAssigned) to.tell(subject, 'assign')
  if (isSeen)
    to.tell(subject, stateName(is), {
      detail: after.status?.error || (after.status?.message ?? ''),
    })
}

/**
 * Returns the nodes that had still not acknowledged the removal of the task's endpoint when the
 * manager stopped waiting for them, or '' if there are none.
 */
function unacknowledgedBy(before: Task | undefined, { leaving }: Task): string {
  const wasHeld = before?.leaving?.withdrawnAtMs === 0
  return wasHeld && leaving?.withdrawnAtMs ? leaving.unacknowledged : ''
}

function emitServiceEvents(
  before: Service | undefined,
  after: Service | undefined,
  facts: EventContext,
  to: EventSink,
): void {
  const service = after ?? before
  if (!service) return
  const name = nameOf(service)
  const subject = {
    ...subjectOf('service', service.id, name),
    serviceId: service.id,
    serviceName: name,
  }
  if (!after) return to.tell(subject, 'remove')
  if (!before && after.oneOff) {
    const detail = `one-off command in ${after.oneOff.source?.serviceName}`
    return to.tell(subject, 'create', { detail })
  }
  if (!before) return to.tell(subject, 'create', { to: sizeOf(after) })
  if (before.meta?.specVersion !== after.meta?.specVersion) {
    const [old, size] = [sizeOf(before), sizeOf(after)]
    to.tell(subject, 'update', old === size ? {} : { from: old, to: size })
    for (const detail of unmountedData(before, after, facts))
      to.tell(subject, 'data-unmounted', { detail })
  }
  const scaled = after.scaling?.decisions.at(-1)
  if (scaled && scaled.lastVersion === before.meta?.version) {
    const counts = { from: String(scaled.from), to: String(scaled.to) }
    to.tell(subject, 'autoscale', { ...counts, detail: decisionReason(scaled) })
  }
  if (before.stopped !== after.stopped)
    to.tell(subject, after.stopped ? 'stack-stop' : 'stack-start')
  const shortage = after.contentProblem ?? ''
  if (shortage !== (before.contentProblem ?? ''))
    to.tell(subject, shortage ? 'copies-missing' : 'copies-complete', { detail: shortage })
  for (const detail of lostVolumes(before, after, facts))
    to.tell(subject, 'volume-lost', { detail })
  const { updateStatus } = after
  const state = updateStatus?.state ?? UpdateState.UPDATE_NONE
  if (state !== (before.updateStatus?.state ?? UpdateState.UPDATE_NONE) && updateStatus) {
    const summary = updateStatus.message
    const detail = isRoutine(after) ? '' : summary
    to.tell(subject, updateAction(state, isPaused(before)), { summary, detail })
  }
  const {
    verdict = RolloutVerdict.ROLLOUT_OPEN,
    message: summary = '',
    passed = [],
    reason = null,
  } = after.rollout ?? {}
  if (verdict === (before.rollout?.verdict ?? RolloutVerdict.ROLLOUT_OPEN)) return
  if (verdict === RolloutVerdict.ROLLOUT_PROMOTED)
    to.tell(subject, 'promoted', { summary, detail: passed.join('; ') })
  if (verdict === RolloutVerdict.ROLLOUT_REVERTED)
    to.tell(subject, 'reverted', { summary, detail: reasonText(reason) || summary })
}

/**
 * Whether the service's update status is routine, that is, it reports only that the update is in
 * progress or complete.
 */
function isRoutine({ rollout }: Service): boolean {
  const { stage, pause, updateReason: reason } = rollout ?? {}
  if (pause || (stage !== RolloutStage.STAGE_UPDATING && stage !== RolloutStage.STAGE_UPDATED))
    return false
  if (!reason) return true
  return reason.code === RolloutCode.TASKS_REPLACED && reason.names.length === 0 && !reason.detail
}

const UPDATE_ACTIONS: Readonly<Record<UpdateState, string>> = {
  [UpdateState.UPDATE_NONE]: 'update',
  [UpdateState.UPDATING]: 'update-begin',
  [UpdateState.UPDATE_PAUSED]: 'update-pause',
  [UpdateState.UPDATE_COMPLETED]: 'update-complete',
  [UpdateState.ROLLBACK_STARTED]: 'rollback-begin',
  [UpdateState.ROLLBACK_PAUSED]: 'rollback-pause',
  [UpdateState.ROLLBACK_COMPLETED]: 'rollback-complete',
}

function updateAction(state: UpdateState, wasPaused: boolean): string {
  if (wasPaused && state === UpdateState.UPDATING) return 'update-resume'
  return UPDATE_ACTIONS[state]
}

function sizeOf({ spec, scaling }: Service): string {
  return spec ? String(desiredReplicas(spec, scaling) ?? modeName(spec)) : ''
}

/**
 * Emits an event when a stack deploy ends. Service revisions are skipped, because the service
 * emits its own events.
 */
function emitDeployEvents(
  before: Revision | undefined,
  after: Revision | undefined,
  to: EventSink,
): void {
  if (!after?.outcome || after.outcome.state === before?.outcome?.state) return
  const { stackId, stack, number, outcome } = after
  const subject = subjectOf('stack', stackId, stack?.name ?? '')
  if (outcome.state === DeployState.DEPLOY_SUCCEEDED && after.announced)
    return to.tell(subject, 'deployed', { to: String(number) })
  const isRolledBack = outcome.state === DeployState.DEPLOY_ROLLED_BACK
  if (!isRolledBack && outcome.state !== DeployState.DEPLOY_FAILED) return
  const action = isRolledBack ? 'deploy-rolled-back' : 'deploy-failed'
  const detail = `revision ${number} ${outcomeLines(outcome).join('; ')}`
  to.tell(subject, action, { detail })
}

/** Whether a manager was left out by a recovery, or was demoted or removed while unreachable. */
function isAbandonedManager(before: Node | undefined, after: Node | undefined): boolean {
  if (before?.spec?.role !== NodeRole.MANAGER || !before.manager || before.manager.learner)
    return false
  if (after?.spec?.role === NodeRole.MANAGER) return !after.manager
  return before.manager.reachability === Reachability.UNREACHABLE
}

function emitNodeEvents(before: Node | undefined, after: Node | undefined, to: EventSink): void {
  const node = after ?? before
  if (!node) return
  const name = nodeName(node)
  const subject = { ...subjectOf('node', node.id, name), nodeId: node.id, nodeName: name }
  if (isAbandonedManager(before, after)) to.tell(subject, 'manager-abandoned')
  if (!after) return to.tell(subject, 'remove')
  const status = { detail: after.status?.message ?? '' }
  if (!before) return to.tell(subject, 'create', status)
  const state = after.status?.state ?? NodeState.UNKNOWN
  if (state !== (before.status?.state ?? NodeState.UNKNOWN))
    to.tell(subject, nodeStateName(state), status)
  const pressure = after.description?.diskPressure ?? ''
  if ((pressure === '') !== !before.description?.diskPressure)
    to.tell(subject, pressure ? 'disk-pressure' : 'disk-recovered', { detail: pressure })
  const clone = after.status?.cloneAddress
  if (clone !== undefined && clone !== before.status?.cloneAddress)
    to.tell(subject, 'clone', { detail: cloneNotice(clone) })
  if ((after.status?.unstable ?? false) !== (before.status?.unstable ?? false))
    to.tell(subject, after.status?.unstable ? 'unstable' : 'stable')
  const [open, wasOpen] = [availabilityOf(after), availabilityOf(before)]
  if (open !== wasOpen) to.tell(subject, 'availability', { from: wasOpen, to: open })
  if (after.spec?.role !== before.spec?.role)
    to.tell(subject, after.spec?.role === NodeRole.MANAGER ? 'promote' : 'demote')
  if (after.manager?.leader === true && before.manager?.leader !== true) to.tell(subject, 'lead')
}

function availabilityOf({ spec }: Node): string {
  return availabilityName(spec?.availability ?? NodeAvailability.ACTIVE)
}

function emitClusterEvents(
  { before, after }: Extract<StoreChange, { kind: 'cluster' }>,
  to: EventSink,
): void {
  const cluster = after ?? before
  if (!cluster) return
  const subject = subjectOf('cluster', cluster.id, nameOf(cluster))
  if (!after || !before) return to.tell(subject, after ? 'create' : 'remove')
  if (before.meta?.specVersion !== after.meta?.specVersion) to.tell(subject, 'update')
  if (before.tokenGeneration !== after.tokenGeneration) to.tell(subject, 'rotate-token')
  if (before.rootCa?.certificatePem !== after.rootCa?.certificatePem)
    to.tell(subject, 'rotate-root')
  if (after.backup) emitBackupEvents(before.backup, after.backup, subject, to)
  if (before.logFormat !== after.logFormat)
    to.tell(subject, 'finish-upgrade', { detail: after.logRelease })
  if (before.caError !== after.caError)
    to.tell(subject, after.caError === '' ? 'ca-works' : 'ca-fails', { detail: after.caError })
  if (before.siteAuthority && before.siteAuthority.notAfterMs !== after.siteAuthority?.notAfterMs)
    to.tell(subject, 'renew-site-authority')
}

function emitCertificateEvents(
  { before, after }: Extract<StoreChange, { kind: 'certificate' }>,
  to: EventSink,
): void {
  const id = (after ?? before)?.id ?? ''
  const subject = subjectOf('certificate', id, id)
  if (!after) return to.tell(subject, 'remove')
  const action = before?.fingerprint ? 'renew' : 'issue'
  if (after.fingerprint !== (before?.fingerprint ?? ''))
    to.tell(subject, action, { detail: `valid until ${new Date(after.notAfterMs).toISOString()}` })
  if (after.error !== '' && after.error !== before?.error)
    to.tell(subject, `${action}-failed`, { detail: after.error })
}

type Named = Extract<StoreChange, { kind: OwnedKind | 'user' | 'role' | 'channel' | 'link' }>
type OwnedKind = 'network' | 'secret' | 'config' | 'volume' | 'stack' | 'container'

function emitObjectEvents({ kind, before, after }: Named, to: EventSink): void {
  const object = after ?? before
  if (!object) return
  const { id, spec } = object
  const askedDriver = spec && 'askedDriver' in spec ? spec.askedDriver : ''
  const subject = { ...subjectOf(kind, id, specName(spec)), askedDriver }
  if (!after) to.tell(subject, 'remove')
  else if (!before) to.tell(subject, 'create')
  else if (before.meta?.specVersion !== after.meta?.specVersion) to.tell(subject, 'update')
}

/** Emits events for a volume's failovers and backups, and when a move starts or finishes. */
function emitVolumeEvents(
  before: Volume | undefined,
  after: Volume | undefined,
  facts: EventContext,
  to: EventSink,
): void {
  if (!after) return
  const subject = subjectOf('volume', after.id, nameOf(after))
  const { move, lastMove, failoverObstacle, lastFailover } = after
  const way = (of: Pick<VolumeMove, 'fromNodeId' | 'toNodeId'>, detail = '') => ({
    from: nodeNameOf(facts, of.fromNodeId),
    to: nodeNameOf(facts, of.toNodeId),
    detail,
  })
  const isEnded = lastMove !== null && lastMove.id !== before?.lastMove?.id
  if (before && failoverObstacle !== '' && failoverObstacle !== before.failoverObstacle)
    to.tell(subject, 'failover-blocked', { detail: failoverObstacle })
  if (before && isEnded && lastMove.id === lastFailover?.moveId && lastMove.error === '')
    to.tell(subject, 'failover', way(lastMove, describeLoss(lastFailover)))
  emitVolumeBackupEvents(before, after, subject, to)
  const original = before && setAsideFrom(before) ? undefined : setAsideFrom(after)
  const [copy] = after.copies
  if (original !== undefined && copy)
    to.tell(subject, 'set-aside', { from: original, to: nodeNameOf(facts, copy.nodeId) })
  if (move && move.id !== before?.move?.id) {
    if (!move.restore || move.fromNodeId === '') to.tell(subject, 'move', way(move))
    else to.tell(subject, 'restore', way(move, move.restore.reason))
  }
  if (!isEnded) return
  const left = boundDirectory(before)
  const note = left
    ? leftDirectoryNote(left, nodeNameOf(facts, lastMove.fromNodeId), lastMove.restored)
    : ''
  if (lastMove.restored) {
    const { error, reason, snapshot } = lastMove
    const result = error || (reason || `snapshot ${snapshot.slice(0, 8)}`) + (note && `; ${note}`)
    to.tell(subject, error === '' ? 'restored' : 'restore-failed', way(lastMove, result))
  } else
    to.tell(
      subject,
      lastMove.error ? 'move-failed' : 'moved',
      way(lastMove, lastMove.error || note),
    )
}

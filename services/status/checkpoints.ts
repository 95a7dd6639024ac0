// What checkpoints add to status: a way to undo a failed release, and the restores in progress.
import { type Checkpoint, type Service, type Stack, type Task, v1 } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { checkpointInRollback, shortCheckpointId, takenCheckpoints } from '../data/checkpoint.ts'
import { displayName, nameOf } from '../kinds/object-names.ts'
import { rollbackAdvice, rollbackRisk } from '../release/serving-text.ts'
import { isPausedManually } from '../release/update.ts'
import { hasFailedRevision } from '../release/working-revision.ts'
import { type Finding, type ProblemCode, REPORT_AFTER_MS, type StatusState } from './problem.ts'

const RELEASE_FAILURES: readonly ProblemCode[] = [
  'update-failing',
  'update-paused',
  'update-rolled-back',
  'crash-loop',
  'job-failed',
  'rollout-stopped',
]
/** The number of stacks that the remedy for a full disk names. */
const NAMED_MAX = 3

/**
 * A rollback with data discards writes, so it replaces the usual remedy only if that may put old
 * code on migrated data.
 * @param undoOf see StatusFacts
 */
export function withDataRollback(
  finding: Finding,
  service: Service,
  tasks: readonly Task[],
  undoOf: (service: Service) => string,
): Finding {
  const { code, remedy } = finding
  const undo = RELEASE_FAILURES.includes(code) && !isPausedManually(service) && undoOf(service)
  if (!undo) return finding
  const isRisky =
    code === 'update-failing' ||
    (code === 'crash-loop' && hasFailedRevision(service)) ||
    (['update-paused', 'rollout-stopped'].includes(code) && rollbackRisk(service, tasks) !== '')
  const why = `find the cause with: skein why ${shellQuote(displayName(service))}`
  if (isRisky) return { ...finding, remedy: `${why}; ${rollbackAdvice(service, undo)}` }
  return { ...finding, remedy: withUndo(remedy, undo) }
}

/** @param undo the command for a rollback with data, or '' */
export function withUndo(remedy: string, undo: string): string {
  return undo ? `${remedy}; if the release has damaged data, run: ${undo}` : remedy
}

/** The stack is down meanwhile, so this is reported from the start, and is critical once it waits. */
export function dataRollbackFinding(
  stack: string,
  { id, restore }: Checkpoint,
  nowMs: number,
): Finding | undefined {
  if (!restore) return undefined
  const { phase, problem, startedAtMs: sinceMs } = restore
  const isCancelled = phase === v1.CheckpointRestore.Phase.REVERTING
  const doing = isCancelled
    ? 'is getting its data back after a cancelled rollback with data'
    : `is being rolled back with the data of checkpoint ${shortCheckpointId(id)}`
  return {
    code: 'data-rollback',
    severity: isWaiting(restore, nowMs) ? 'critical' : undefined,
    message: `${doing}${problem && `: ${problem}`}`,
    remedy: isCancelled
      ? 'repair or remove the node that it is waiting for; see: skein node ls'
      : `wait for it, or keep the current data with: skein stack rollback --cancel ${shellQuote(stack)}`,
    sinceMs,
  }
}

export function restoreFinding(stack: Stack, nowMs: number): Finding | undefined {
  const checkpoint = checkpointInRollback(stack)
  return checkpoint && dataRollbackFinding(nameOf(stack), checkpoint, nowMs)
}

function isWaiting(restore: NonNullable<Checkpoint['restore']>, nowMs: number): boolean {
  return restore.problem !== '' && nowMs - restore.startedAtMs >= REPORT_AFTER_MS
}

/** Continues the remedy for a node that is low on disk space, or returns ''. */
export function checkpointSpaceAdvice(state: StatusState, nodeId: string): string {
  const isThere = ({ data }: Checkpoint): boolean => data.some(each => each.nodeId === nodeId)
  const stacks = state.list('stack').filter(stack => takenCheckpoints(stack).some(isThere))
  if (stacks.length === 0) return ''
  const names = stacks.slice(0, NAMED_MAX).map(nameOf).join(', ')
  const more = stacks.length > NAMED_MAX ? ` and ${stacks.length - NAMED_MAX} more` : ''
  return `; it has checkpoints (stacks: ${names}${more}); see: skein stack checkpoints ${nameOf(stacks[0])}`
}

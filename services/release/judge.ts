// Decides whether a release has failed, for the managers and the CLI. @see docs/design/judge.md
import type { Task } from '../../proto/index.ts'
import { failureReason } from './failure-text.ts'
import { isHealthOverdue } from '../data/first-health.ts'
import { hasFailedToListen } from '../task/listening.ts'
import { appliedAtMs, taskName } from '../task/task.ts'
import type { ReleaseCause, SlotCause } from './cause.ts'
import type { PlacementWait, ReleaseEvidence, SlotEvidence, UpdateEvidence } from './evidence.ts'
import type { ReleasePolicy } from './policies.ts'
import { hasHigherFailureRate, hasMoreServerErrors } from './traffic.ts'

/** A slot with only the failures that count against the release. */
interface BlamedSlot extends SlotEvidence {
  readonly crashes: readonly Task[]
  readonly earlyExits: readonly Task[]
}

/** Returns why the release has failed, or undefined if it has not failed so far. */
export function judge(evidence: ReleaseEvidence, policy: ReleasePolicy): ReleaseCause | undefined {
  return (
    (evidence.update && updateFailure(evidence.update)) ??
    taskFailure(evidence, policy) ??
    trafficFailure(evidence) ??
    placementFailure(evidence.unplaced, policy)
  )
}

function updateFailure(update: UpdateEvidence): ReleaseCause | undefined {
  const { failedStarts, failedPeer, failingResponses } = update
  // A task that is stuck starting is never restarted, so tolerating it would stall the update.
  const task = isTolerated(update, failedStarts.length, update.affectedSlots)
    ? failedStarts.find(each => hasFailedToListen(each) || isHealthOverdue(each))
    : failedStarts[0]
  if (task) return { kind: 'failedStart', task }
  if (failedPeer) return { kind: 'failedPeer', service: failedPeer }
  return failingResponses && { kind: 'serverErrors', counts: failingResponses }
}

function taskFailure(evidence: ReleaseEvidence, policy: ReleasePolicy): ReleaseCause | undefined {
  const slots = evidence.slots.map(slot => withoutExcused(slot, evidence, policy))
  const cause = slots
    .map(slot => slotFailure(slot, policy) ?? placementFailure(slot.unplaced, policy))
    .find(each => each !== undefined)
  if (policy.scope === 'slot') return cause
  const { update } = evidence
  const crashed = slots.filter(({ crashes }) => crashes.length > 0)
  if (!cause && !isWidespread(crashed.length, update?.updatedSlots ?? slots.length, policy))
    return undefined
  if (update && isTolerated(update, crashed.length, slots.length)) return undefined
  const tasks = crashed.flatMap(({ crashes }) => crashes)
  const task = tasks.at(-1)
  return task ? { kind: 'crashes', task, tasks } : cause
}

function withoutExcused(
  slot: SlotEvidence,
  { isExcused }: ReleaseEvidence,
  policy: ReleasePolicy,
): BlamedSlot {
  const { crashes = [], earlyExits = [] } = slot
  if (policy.excuse === 'crash')
    return { ...slot, crashes: crashes.filter(task => !isExcused?.(task)), earlyExits }
  const latest = crashes.at(-1) ?? earlyExits.at(-1)
  // One crash after a dependency's outage is not a crash loop of the new revision.
  const previous = slot.isUpdated ? crashes.at(-2) : undefined
  return [latest, previous].some(task => task && isExcused?.(task))
    ? { ...slot, crashes: [], earlyExits: [] }
    : { ...slot, crashes, earlyExits }
}

function slotFailure(slot: BlamedSlot, policy: ReleasePolicy): SlotCause | undefined {
  const { crashes, crashCount = crashes.length, earlyExits, healthOverdue } = slot
  const at = (task: Task): Pick<SlotCause, 'slot' | 'task'> => ({
    slot: slot.name ?? taskName(task),
    task,
  })
  const [lastCrash, lastExit] = [crashes.at(-1), earlyExits.at(-1)]
  const final = finalFailure(slot, policy)
  if (final) return { kind: 'abandoned', ...at(final) }
  if (healthOverdue) return { kind: 'healthOverdue', ...at(healthOverdue) }
  if (lastExit && earlyExits.length >= (policy.earlyExits ?? Infinity))
    return { kind: 'earlyExits', ...at(lastExit) }
  if (lastCrash && isLooping(slot, policy))
    return { kind: 'crashLoop', count: crashCount, ...at(lastCrash) }
  return undefined
}

/** Returns the task to blame if the slot is not restarted, and the policy counts that. */
function finalFailure({ abandoned, crashes }: BlamedSlot, policy: ReleasePolicy): Task | undefined {
  if (!abandoned || policy.abandoned === 'always') return abandoned
  const last = crashes.at(-1)
  return policy.abandoned === 'afterCrash' || last === abandoned ? last : undefined
}

function isLooping(slot: BlamedSlot, policy: ReleasePolicy): boolean {
  const { crashes, crashCount = crashes.length } = slot
  if (slot.isMigration || Math.min(crashes.length, crashCount) < policy.crashes) return false
  if (policy.needsSameReason && new Set(crashes.map(failureReason)).size > 1) return false
  const [firstMs = 0, ...laterMs] = crashes.map(appliedAtMs)
  return !policy.crashSpanMs || (laterMs.at(-1) ?? firstMs) - firstMs >= policy.crashSpanMs
}

function isWidespread(crashed: number, all: number, { widespread }: ReleasePolicy): boolean {
  return widespread !== undefined && crashed >= Math.max(widespread.slots, widespread.share * all)
}

function isTolerated({ maxFailureRatio }: UpdateEvidence, failed: number, all: number): boolean {
  return failed / Math.max(1, all) <= maxFailureRatio
}

function trafficFailure({ responses, connections }: ReleaseEvidence): ReleaseCause | undefined {
  if (responses && hasMoreServerErrors(responses))
    return { kind: 'serverErrors', counts: responses }
  return connections && hasHigherFailureRate(connections) ? { kind: 'resetConnections' } : undefined
}

function placementFailure(
  wait: PlacementWait | undefined,
  { unplacedMs = Infinity }: ReleasePolicy,
): ReleaseCause | undefined {
  return wait && wait.waitedMs >= unplacedMs ? wait.cause : undefined
}

// Decides which slots run the working revision instead of the newest one.
// @see docs/design/fallback.md#which-revision-a-slot-runs
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { pathsOfTask } from '../../../../services/data/selections.ts'
import { withKeptVolumes } from '../../../../services/data/inherited-volumes.ts'
import { isHealthOverdue } from '../../../../services/data/first-health.ts'
import { hasFailedToListen } from '../../../../services/task/listening.ts'
import { hasOldFiles, isDirty } from '../../../../services/task/outdated.ts'
import { exclusiveUpdateReason } from '../../../../services/task/overlap.ts'
import { isFailure, lastHolder, willBeReplaced } from '../../../../services/task/restart.ts'
import { maxReplicas } from '../../../../services/service/service.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import { appliedAtMs, byAge, observedState } from '../../../../services/task/task.ts'
import { isPaused } from '../../../../services/release/update.ts'
import {
  hasFailedAsWhole,
  hasFailedRevision,
  isMigrated,
  mayReturn,
  workingService,
} from '../../../../services/release/working-revision.ts'
import { hasYielded } from '../../../gate/predecessors.ts'
import type { PlanDraft } from '../draft.ts'
import type { NewTask } from '../new-task.ts'
import { onDrainedNode, onLostNode } from '../task-node.ts'
import { awaitsFence, awaitsReturn, awaitsUnfencedWriter } from '../slot/lost-node.ts'
import { hasWaited } from '../slot/room.ts'
import {
  isRunning,
  isStopped,
  keyOf,
  mayBeRunning,
  type SlotKey,
  type TaskSlot,
  wanted,
} from '../slots.ts'
import { hasRunOnOtherData, writesUnsharedData } from '../../../../services/data/written-data.ts'
import { isCrash } from './blame.ts'
import { stopFirstCause } from '../../../../services/task/stop-cause.ts'

/** The pause before a return, if the old task made way for the new one or could not start. */
const RETURN_DELAY_MS = 20_000

/** `return` is like `working`, and the slot also needs a turn to get a task of that revision. */
type Choice = 'new' | 'working' | 'return'

interface SlotView {
  readonly draft: PlanDraft
  readonly slot: TaskSlot
  readonly working: Service
  /** The slot's newest desired task, or else the one that held it last. */
  readonly last: Task
}

/**
 * Tells the draft which slots run the working revision.
 * @returns `turns`, and the slots that have to return
 */
export function chooseRevisions(
  draft: PlanDraft,
  slots: readonly TaskSlot[],
  turns: ReadonlySet<SlotKey> = new Set(),
): ReadonlySet<SlotKey> {
  const working = workingService(draft.service)
  if (!working || draft.isHeld) return turns
  const all = new Set(turns)
  for (const slot of slots.map(each => draft.reread(each))) {
    const last = wanted(slot).at(-1) ?? lastHolder(slot.tasks)
    if (!last || turns.has(keyOf(slot)) || !mayRunWorking(draft, working, slot)) continue
    const view = { draft, slot, working, last }
    const choice = hasFailedRevision(draft.service) ? afterFailure(view) : duringUpdate(view)
    if (choice !== 'new') draft.runWorking(slot, working)
    const awaitsData = (task: Task): boolean =>
      onLostNode(draft, task) && awaitsReturn(draft, slot, task)
    if (choice === 'return' && !wanted(slot).some(awaitsData)) all.add(keyOf(slot))
  }
  return all
}

/** Creates the first task of a slot. A paused update does not spread to new slots. */
export function openSlot(draft: PlanDraft, init: NewTask): void {
  const { service } = draft
  const working = !draft.isHeld && isPaused(service) && workingService(service)
  const slot = { ...init, tasks: [] }
  if (working && mayRunWorking(draft, working, slot)) draft.runWorking(slot, working)
  draft.create(init)
}

function mayRunWorking(
  draft: PlanDraft,
  working: Service,
  slot: Omit<TaskSlot, 'leaving'>,
): boolean {
  const { workingSpec } = working
  if (!workingSpec || isMigrated(working, slot) || hasYielded(working)) return false
  const node = draft.node(slot.nodeId)
  if (node && !nodeMatches(working, node)) return false
  if (slot.tasks.some(task => runs(draft, task, working))) return true
  // Any other slot may share migrated data, or be a writer that the revision did not declare.
  const isDeclared =
    exclusiveUpdateReason(workingSpec) === '' || slot.slot <= (maxReplicas(workingSpec) ?? 0)
  return mayReturn(working) && isDeclared
}

function duringUpdate(view: SlotView): Choice {
  const { draft, slot, last } = view
  const isNew = (task: Task): boolean => runs(draft, task, draft.service)
  if (wanted(slot).some(task => isRunning(task) && isNew(task))) return 'new'
  if (isNew(last)) return isLeftEmpty(view) ? 'return' : 'new'
  if (wanted(slot).length > 0 || isPaused(draft.service)) return 'working'
  // The update has taken a global task off its node, or has been deployed to a stopped stack.
  const node = draft.node(slot.nodeId)
  return (node && !nodeMatches(draft.service, node)) || last.leaving?.suspended ? 'new' : 'working'
}

function afterFailure(view: SlotView): Choice {
  const { draft, slot, working, last } = view
  const live = wanted(slot)
  const isOld = (task: Task): boolean => runs(draft, task, working)
  if (isOld(last) || live.some(task => isOld(task) && canStay(draft, task))) return 'working'
  const isFailing =
    hasFailedAsWhole(draft.service) || slot.tasks.some(task => isCrash(draft, slot, task))
  const works = (task: Task): boolean => !isOld(task) && isRunning(task) && !isFailing
  if (isStartingOnData(draft.service, last) || (live.some(works) && !isStopped(last)))
    return runs(draft, last, draft.service) ? 'new' : 'working'
  const wasTried = slot.tasks.some(task => byAge(last, task) < 0 && isOld(task) && isFailure(task))
  return wasTried ? 'working' : 'return'
}

/** A task that has used up its time, and is unhealthy or listens on other ports, has failed. */
function isStartingOnData({ spec }: Service, task: Task): boolean {
  if (!mayBeRunning(task) || isRunning(task) || cannotBePrepared(task)) return false
  if (!writesUnsharedData(spec, task) || isHealthOverdue(task)) return false
  return !(hasFailedToListen(task) && task.status?.container?.listeners?.ports.length)
}

/** Whether the slot needs a task now, and only the working revision can provide one. */
function isLeftEmpty({ draft, slot, working, last }: SlotView): boolean {
  const live = wanted(slot)
  if (!cannotBePrepared(last) || live.some(task => task !== last && canStay(draft, task)))
    return false
  if (draft.situation.lacksWorkingNetwork) return false
  if (awaitsUnfencedWriter(draft, slot, last) || awaitsFence(draft, slot)) return false
  const old = slot.tasks.findLast(task => task.nodeId !== '' && runs(draft, task, working))
  if (!old || !(old.status?.runningAtMs || isFailure(old))) return false
  if (slot.tasks.some(task => byAge(old, task) < 0 && hasRunOnOtherData(task, old))) return false
  if (!willBeReplaced(old, slot.tasks) || !hasWaited(draft, last)) return false
  // The update may have stopped the old task because the new one fits only afterwards.
  const isEarly = !isStopped(old) || draft.nowMs < appliedAtMs(old) + RETURN_DELAY_MS
  if (isEarly && (stopFirstCause(old) === 'update' || !old.status?.runningAtMs)) return false
  const probe: Task = {
    ...last,
    id: `${last.id}/working`,
    meta: null,
    nodeId: slot.nodeId,
    spec: old.spec,
    endpoint: old.endpoint,
    networks: old.networks,
    status: last.status && { ...last.status, state: TaskState.PENDING },
  }
  if (draft.situation.roomFor(withKeptVolumes(probe, working), live) === 'none') return false
  return !hasOutdatedError(draft, last, old)
}

/** Whatever has made room for the working revision may have made room for the pending task too. */
function hasOutdatedError(draft: PlanDraft, task: Task, old: Task): boolean {
  if (observedState(task) !== TaskState.PENDING) return false
  // A task without `meta` waits for no check of its host paths. Shared paths delay both revisions,
  // whereas the check of an added path may wait for a lost node.
  const shared = new Set(pathsOfTask(old).map(({ path }) => path))
  const meta = pathsOfTask(task).every(({ path }) => shared.has(path)) ? null : task.meta
  return draft.situation.roomFor({ ...task, meta }, []) === 'soon'
}

function cannotBePrepared(task: Task): boolean {
  // A returning task would use the old volume again, for whose recreation this task is waiting.
  if (task.status?.reason === 'awaiting-writer') return false
  return observedState(task) < TaskState.READY && Boolean(task.status?.error) && !task.claim
}

function canStay(draft: PlanDraft, task: Task): boolean {
  return !isStopped(task) && !onLostNode(draft, task) && !onDrainedNode(draft, task)
}

function runs(draft: PlanDraft, task: Task, service: Service): boolean {
  return !isDirty(task, service, draft.node(task.nodeId)) && !hasOldFiles(task, service)
}

import { type Task, TaskState } from '../../../proto/index.ts'
import { isCanarySlot } from '../../../services/release/rollout.ts'
import type { PlanDraft } from './draft.ts'
import { onLostNode } from './task-node.ts'
import { isRunning, type TaskSlot, slotsOf, wanted } from './slots.ts'
import { hasKeptVolumes } from '../../../services/data/kept-volumes.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { isPaused } from '../../../services/release/update.ts'
import { isFailingSlot } from './update/retry.ts'
import { localDataOf } from './slot/local-data.ts'
import { openSlot } from './update/slot-revision.ts'

const SCALED_DOWN = { cause: 'scale', removes: true } as const

/**
 * Creates or removes slots to match the replica count. A slot that has used up its restart attempts
 * is still counted.
 */
export function scale(draft: PlanDraft): void {
  const { spec, scaling } = draft.service
  const replicas = (spec && desiredReplicas(spec, scaling)) ?? 1
  const all = slotsOf(draft, false)
  const slots = draft.isHeld ? withCanary(draft, all) : all
  // A slot without a counterpart would be placed on a copy of the data that another one takes over.
  const paired = draft.situation.predecessors.map(each => each.slots.length || Infinity)
  if (slots.length < replicas) fill(draft, slots, Math.min(replicas, ...paired) - slots.length)
  else if (slots.length > replicas) shrink(draft, slots, slots.length - replicas)
}

/** Creates any missing canary tasks, and returns the non-canary slots. */
function withCanary(draft: PlanDraft, slots: readonly TaskSlot[]): readonly TaskSlot[] {
  const { rollout } = draft.service
  const { canarySlot = 0, canarySlots = 0 } = rollout ?? {}
  for (let slot = canarySlot; slot < canarySlot + canarySlots; slot++)
    if (!slots.some(each => each.slot === slot))
      draft.create({ slot, nodeId: '', desired: TaskState.RUNNING, startAfterMs: 0 })
  return slots.filter(({ slot }) => !isCanarySlot(rollout, slot))
}

function fill(draft: PlanDraft, slots: readonly TaskSlot[], missing: number): void {
  const used = new Set(slots.map(slot => slot.slot))
  const busy = new Set(
    draft.tasks
      .filter(task => (task.status?.state ?? 0) <= TaskState.RUNNING)
      .map(task => task.slot),
  )
  for (let slot = 1, made = 0; made < missing; slot++) {
    if (used.has(slot) || isCanarySlot(draft.service.rollout, slot)) continue
    // If a removed task is still stopping in this slot, the new task is only prepared, and waits
    // for the removed task to stop.
    const desired = busy.has(slot) ? TaskState.READY : TaskState.RUNNING
    openSlot(draft, { slot, nodeId: '', desired, startAfterMs: 0 })
    made += 1
  }
}

/**
 * Removes excess slots in this order: slots without a working task, slots with an outdated spec
 * (after a canary), and slots on the nodes that run the most tasks of the service. Ties are broken
 * in favour of removing the higher slot number.
 */
function shrink(draft: PlanDraft, slots: readonly TaskSlot[], excess: number): void {
  // As in Compose, the lowest slots keep their data. In particular, a canary does not replace them.
  const hasData = ({ tasks }: TaskSlot): boolean => tasks.slice(-1).flatMap(localDataOf).length > 0
  if (hasKeptVolumes(draft.service) || slots.some(hasData)) {
    for (const slot of slots.toSorted((a, b) => b.slot - a.slot).slice(0, excess))
      for (const task of slot.tasks) draft.stop(task, SCALED_DOWN)
    return
  }
  const serving = (slot: TaskSlot): Task | undefined =>
    wanted(slot).find(task => isRunning(task) && !onLostNode(draft, task))
  const idle = slots.filter(slot => !serving(slot) || isFailingSlot(slot))
  const hadCanary = (draft.service.rollout?.number ?? 0) > 0 && !isPaused(draft.service)
  const outdated = hadCanary
    ? slots.filter(slot => !idle.includes(slot) && wanted(slot).every(task => draft.isDirty(task)))
    : []
  const first = [idle.filter(slot => !serving(slot)), idle.filter(serving), outdated].flatMap(
    some => some.toSorted((a, b) => b.slot - a.slot),
  )
  const victims = first.slice(0, excess)
  const others = slots.filter(slot => !first.includes(slot))
  const perNode = Map.groupBy(others, slot => serving(slot)?.nodeId ?? '')
  while (victims.length < excess) {
    const fullest = [...perNode.values()].reduce((best, next) => (fuller(next, best) ? next : best))
    const victim = fullest.pop()
    if (!victim) break
    victims.push(victim)
  }
  // After a canary phase, old tasks are stopped because new tasks have replaced them.
  const ending = new Set(victims)
  const current =
    outdated.length === 0
      ? []
      : slots.flatMap(slot => (ending.has(slot) ? [] : server(draft, slot)))
  for (const slot of victims) {
    const other = current.pop()
    for (const task of slot.tasks) draft.stop(task, SCALED_DOWN, other)
  }
}

/** Returns the slot's running, up-to-date task, if there is one. */
function server(draft: PlanDraft, slot: TaskSlot): readonly Task[] {
  const task = wanted(slot).find(
    each => isRunning(each) && !draft.isDirty(each) && !onLostNode(draft, each),
  )
  return task ? [task] : []
}

function fuller(a: readonly TaskSlot[], b: readonly TaskSlot[]): boolean {
  if (a.length !== b.length) return a.length > b.length
  return (a.at(-1)?.slot ?? 0) > (b.at(-1)?.slot ?? 0)
}

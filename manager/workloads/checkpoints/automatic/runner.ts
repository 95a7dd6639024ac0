// Carries out the steps of the automatic restores (step.ts), as part of the checkpoint loop.
import { make } from '../../../../proto/codec.ts'
import { type AutoRestore, type Service, type Stack, v1 } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import {
  copyDeadlineMs,
  isProtected,
  withoutAutoRestore,
  withRestoreStage,
} from '../../../../services/model/auto-restore.ts'
import { copyName } from '../../../../services/model/checkpoint.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import type { NodeLoopDeps } from '../../../data/volumes/node-orders.ts'
import type { LeaderOperation, OperationPlan } from '../../../loops/operations.ts'
import type { LoopWriter } from '../../../loops/writer.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { stackOf } from '../../revisions/stacks.ts'
import { changeCheckpoints, newestRevision, updateCheckpoint } from '../records.ts'
import { holdVolumes, restoreTargets } from '../targets.ts'
import { copyOperation } from './copy.ts'
import { type AutoRestoreStep, nextAutoRestoreStep } from './step.ts'

const { Stage } = v1.AutoRestore
const AUTHOR = 'loop:checkpoints'

interface PlannedStep {
  readonly stack: Stack
  readonly service: Service
  readonly step: AutoRestoreStep
}

/** Stores the steps that are due, and returns the copies that nodes have to make. */
export async function planAutoRestores(
  deps: NodeLoopDeps,
  writer: LoopWriter,
): Promise<OperationPlan<unknown>> {
  const { store, clock } = deps
  const operations: LeaderOperation<unknown>[] = []
  let dueMs = Infinity
  for (const { id } of store.view(tx => tx.list('service')).filter(isProtected)) {
    const planned = store.view(tx => plannedStep(tx, id, clock.now()))
    if (!planned) continue
    const { stack, service, step } = planned
    dueMs = Math.min(dueMs, copyDeadlineMs(service) ?? Infinity)
    const isKnown = step.do === 'wait' && step.problem === service.autoRestore?.problem
    if (step.do === 'copy') operations.push(copyOperation(deps, stack, service, step.checkpoint))
    else if (step.do !== 'nothing' && !isKnown)
      await writer.one({ kind: 'service', id }, tx => {
        const current = plannedStep(tx, id, clock.now())
        if (current) write(deps, tx, current)
      })
  }
  return { operations, dueMs }
}

function plannedStep(tx: ReadTx, id: string, nowMs: number): PlannedStep | undefined {
  const service = tx.get('service', id)
  const [stack] = service && isProtected(service) ? tx.byName('stack', stackOf(service) ?? '') : []
  if (!service || !stack) return undefined
  return { stack, service, step: nextAutoRestoreStep(tx, stack, service, nowMs) }
}

function write({ clock, random }: NodeLoopDeps, tx: Tx, planned: PlannedStep): void {
  const { stack, service, step } = planned
  const { autoRestore } = service
  if (!autoRestore) return
  const context = { nowMs: clock.now(), newId: (): string => newId(random) }
  const { nowMs } = context
  const enter = (stage: AutoRestore['stage'], change: Partial<AutoRestore>): void =>
    tx.update('service', withRestoreStage(service, stage, nowMs, change))
  switch (step.do) {
    case 'nothing':
    case 'copy':
      return
    case 'end':
      return tx.update('service', withoutAutoRestore(service))
    case 'reset':
      return enter(Stage.PREPARING, { checkpointId: '' })
    case 'abandon':
      return enter(Stage.ABANDONED, { problem: step.problem })
    case 'wait':
      return enter(autoRestore.stage, { sinceMs: autoRestore.sinceMs, problem: step.problem })
    case 'record': {
      const id = context.newId()
      const checkpoint = make(v1.Checkpoint, {
        id,
        cause: v1.Checkpoint.Cause.REPLACEMENT,
        serviceId: service.id,
        revision: newestRevision(tx, stack),
        requestedAtMs: nowMs,
        data: step.data.map((each, index) => ({ ...each, copy: copyName(id, index) })),
        author: AUTHOR,
      })
      changeCheckpoints(tx, stack.id, all => [...all, checkpoint])
      return enter(autoRestore.stage, { checkpointId: id })
    }
    case 'exchange': {
      const setAsideId = context.newId()
      const restore = make(v1.CheckpointRestore, {
        phase: v1.CheckpointRestore.Phase.EXCHANGING,
        setAsideId,
        targets: restoreTargets(tx, step.checkpoint, setAsideId),
        replacedRevision: newestRevision(tx, stack),
        startedAtMs: nowMs,
        author: AUTHOR,
      })
      holdVolumes(tx, nameOf(stack), restore.targets, context)
      updateCheckpoint(tx, stack.id, { ...step.checkpoint, restore })
      // This conflicts with a late report that the new task has become ready.
      return enter(Stage.RESTORING, { sinceMs: autoRestore.sinceMs })
    }
  }
}

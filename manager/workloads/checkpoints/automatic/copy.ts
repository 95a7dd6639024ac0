// Copies most of a service's data while the old task runs, and the rest after it has stopped.
import { type Checkpoint, type Service, type Stack, v1 } from '../../../../proto/index.ts'
import { withRestoreStage } from '../../../../services/model/auto-restore.ts'
import { isTransient, type NodeLoopDeps, orderNode } from '../../../data/volumes/node-orders.ts'
import type { LeaderOperation } from '../../../loops/operations.ts'
import { checkpointOrders, onNodeError } from '../orders.ts'
import { findCheckpoint, updateCheckpoint } from '../records.ts'

const { Stage } = v1.AutoRestore
const { State } = v1.Checkpoint
const { Step } = v1.CheckpointOrder
const RETRY_MS = 2_000

/** @returns an operation whose result is the size of each copy, by its name */
export function copyOperation(
  deps: NodeLoopDeps,
  stack: Stack,
  service: Service,
  { id, data, state }: Checkpoint,
): LeaderOperation<Readonly<Record<string, number>>> {
  const { store, clock } = deps
  const stage = service.autoRestore?.stage
  const isFinal = stage === Stage.FINISHING
  const steps = [
    ...(state === State.TAKING ? [Step.PREPARE] : []),
    ...(isFinal ? [Step.FINISH] : []),
  ]
  return {
    key: `${id}/${isFinal ? 'finish' : 'prepare'}`,
    subject: { kind: 'service', id: service.id },
    isUrgent: isFinal,
    async run({ signal }) {
      let sizes: Readonly<Record<string, number>> = {}
      for (const step of steps)
        for (const [nodeId, order] of store.view(tx => checkpointOrders(tx, step, data)))
          await orderNode(deps, nodeId, order, signal, ({ checkpoint: report }) => {
            sizes = report?.bytes ?? sizes
          }).catch((error: unknown) => {
            throw store.view(tx => onNodeError(tx, nodeId, error))
          })
      return sizes
    },
    // The stage's deadline limits the attempts.
    retryInMs: error => (isTransient(error) ? RETRY_MS : undefined),
    store(tx, outcome) {
      const [current, found] = [tx.get('service', service.id), findCheckpoint(tx, stack.id, id)]
      const { checkpointId, stage: storedStage } = current?.autoRestore ?? {}
      if (!current || !found || checkpointId !== id || storedStage !== stage) return false
      const sizes = 'result' in outcome ? outcome.result : {}
      const missing = isFinal && data.find(({ copy }) => !(copy in sizes))
      const problem =
        'error' in outcome ? outcome.error.message : missing && `${missing.name} does not exist`
      const nowMs = clock.now()
      if (problem) {
        tx.update('service', withRestoreStage(current, Stage.ABANDONED, nowMs, { problem }))
        return true
      }
      const sized = data.map(each => ({ ...each, bytes: sizes[each.copy] ?? 0 }))
      const progress = isFinal
        ? { state: State.READY, takenAtMs: nowMs, data: sized }
        : { state: State.PREPARED }
      updateCheckpoint(tx, stack.id, { ...found.checkpoint, ...progress })
      const next = isFinal ? Stage.COPIED : Stage.PREPARED
      tx.update('service', withRestoreStage(current, next, nowMs))
      return true
    },
  }
}

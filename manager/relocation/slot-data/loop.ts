// Moves the data of slots that cannot stay on their node. The scheduler keeps their next tasks
// pending, so those tasks are the only input, whatever has caused them.
// @see docs/design/volumes.md#data-that-follows-its-slot
import { make } from '../../../proto/codec.ts'
import { type Task, v1, type Volume } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { newId } from '../../../runtime/random.ts'
import { dataVolumeNames } from '../../../services/data/selections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import { isDataGivenUp, isDrainedNode, mayHaveSlotData } from '../../data/slot-data.ts'
import { abortOperation } from '../../data/operation/volume-record.ts'
import { beginMove } from '../../data/volumes/move/request.ts'
import type { NodeLoopDeps } from '../../data/volumes/node-orders.ts'
import { movingWith } from '../../data/volumes/together.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { OperationRunner } from '../../controller/operations.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, StoreChange, Tx } from '../../state/store/types.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { isPending } from '../../scheduler/waiting.ts'
import { decideSlotData, type SlotDataDecision, type SlotDataMove } from './decide.ts'
import { EmptinessProbes } from './emptiness.ts'
import { yieldsToMember } from './precedence.ts'

const RECHECK_MS = 3_000

export function slotDataMover(deps: NodeLoopDeps, addresses: Addresses): LeaderLoop {
  const { store, clock, random } = deps
  const probes = new EmptinessProbes(deps)

  const decideAll = (tx: ReadTx): readonly (readonly [Task, SlotDataDecision])[] => {
    const tasks = tx.list('task').filter(isWaiting)
    if (tasks.length === 0) return []
    const nowMs = clock.now()
    const planner = new DestinationPlanner(tx, nowMs, addresses)
    // A move holds capacity itself only once its tasks are being prepared.
    for (const volume of tx.list('volume')) {
      const { move } = volume
      if (move && !tx.tasksOnNode(move.toNodeId).some(({ awaitsMove }) => awaitsMove !== ''))
        planner.reserve([volume], move.fromNodeId, move.toNodeId)
    }
    const started = new Set<string>()
    return tasks.flatMap(task => {
      // The service's other slots are decided in the next pass, which sees the move.
      if (started.has(task.serviceId)) return []
      const areEmpty = (nodeId: string, names: readonly string[]) =>
        probes.areEmpty({ key: `${task.id} ${nodeId}`, nodeId, names, refreshMs: RECHECK_MS })
      const decision = decideSlotData(task, { planner, nowMs, areEmpty })
      const { move } = decision
      if (move) {
        planner.reserve(move.volumes, move.fromNodeId, move.toNodeId)
        started.add(task.serviceId)
      }
      return [[task, decision] as const]
    })
  }

  const begin = (tx: Tx, { volumes, fromNodeId, toNodeId }: SlotDataMove): void => {
    if (volumes.some(({ id, meta }) => !equal(tx.get('volume', id)?.meta ?? null, meta))) return
    if (volumes.some(({ id }) => tx.get('volume', id)?.move)) return
    const forDrain = isDrainedNode(tx.get('node', fromNodeId))
    const order = { fromNodeId, toNodeId, forDrain, keepSource: false }
    beginMove(tx, volumes, { ...order, id: newId(random), startedAtMs: clock.now() })
  }

  const cancelNeedless = async (writer: LoopWriter): Promise<void> => {
    const [first] = store.view(needlessMoves)
    if (!first) return
    await writer.one({ kind: 'volume', id: first.id }, tx => {
      for (const volume of needlessMoves(tx)) abortOperation(tx, volume, clock.now())
    })
  }

  return new OperationRunner(deps, {
    name: 'slot-data',
    resource: 'data_checks',
    notice,
    async plan(writer) {
      await cancelNeedless(writer)
      const decisions = store.view(decideAll)
      await writer.all(decisions, {
        subject: ([{ id }]) => ({ kind: 'task', id }),
        change: (tx, [{ id }, { move, ...state }]) => {
          const task = tx.get('task', id)
          if (!task || !isWaiting(task)) return
          if (move) begin(tx, move)
          const cleared = {
            leavesData: false,
            awaitsNode: false,
            awaitsDataFrom: '',
            moveObstacle: '',
          }
          const { moveWait: _ended, ...kept } = task.storage ?? {}
          const storage = make(v1.TaskStorage, { ...kept, ...cleared, ...state })
          if (!equal(storage, task.storage)) tx.update('task', { ...task, storage })
        },
      })
      const dueMs = decisions.length > 0 ? clock.now() + RECHECK_MS : undefined
      return { operations: probes.takeOperations(), dueMs }
    },
    stopped: () => probes.clear(),
  })
}

/** Whether the task has slot data, and the scheduler has found no node for it. */
function isWaiting(task: Task | undefined): boolean {
  return Boolean(
    task?.explanation && task.nodeId === '' && isPending(task) && mayHaveSlotData(task),
  )
}

/** A move whose tasks have stopped is completed, because that is the fastest way to start them. */
function needlessMoves(tx: ReadTx): readonly Volume[] {
  return tx.list('volume').filter(volume => {
    const { move } = volume
    if (!move || move.restore || move.phase === v1.VolumeMove.Phase.SETTLING) return false
    if (yieldsToMember(tx, [volume, ...movingWith(tx, move)].map(nameOf), move.fromNodeId))
      return true
    if (!move.forDrain) return false
    const from = tx.get('node', move.fromNodeId)
    if (!isDrainedNode(from)) return true
    if (!from?.dispensable) return false
    const users = tx
      .list('task')
      .filter(
        task =>
          [task.nodeId, task.storage?.awaitsDataFrom].includes(from.id) ||
          task.awaitsMove === move.id,
      )
      .filter(task => dataVolumeNames(task).includes(nameOf(volume)))
    return users.length > 0 && users.every(task => isDataGivenUp(from, task))
  })
}

function notice({ kind, before, after }: StoreChange): boolean {
  if (kind === 'task') return isWaiting(after) && !isWaiting(before)
  if (kind === 'volume') return before?.move?.id !== after?.move?.id
  return kind === 'node' && before?.meta?.specVersion !== after?.meta?.specVersion
}

// Makes the copies of checkpoints follow their volumes to other nodes.
// @see docs/design/checkpoints.md#after-a-move
import { make } from '../../../proto/codec.ts'
import {
  type Checkpoint,
  type CheckpointCopy,
  type CheckpointData,
  type CheckpointTransfer,
  type Stack,
  v1,
} from '../../../proto/index.ts'
import { toStatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { copyName, isCopyName, isSetAside } from '../../../services/data/checkpoint.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isTransient, type NodeLoopDeps, openOffer, orderNode } from '../volumes/node-orders.ts'
import { ObjectController, type ObjectOperation } from '../../controller/controller.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { slotOf, transferDestination, transferSource, usedCopy } from './location.ts'
import { checkpointOrder, onNodeError } from './orders.ts'
import { changeCheckpoints } from './records.ts'

const RETRY_MS = 2_000
/** A lost connection is reported once it has lasted this long. Reported errors are retried as often. */
const REPORT_MS = 60_000

interface StoredCopy {
  readonly stack: Stack
  readonly checkpoint: Checkpoint
  readonly data: CheckpointData
}

export function checkpointTransfers(deps: NodeLoopDeps): LeaderLoop {
  const { random } = deps
  /** The operations time their failures, so they are kept between decisions. By stack ID. */
  const listed = new Map<string, readonly ObjectOperation<void>[]>()

  const redirect = (tx: Tx, stackId: string): void =>
    changeData(tx, stackId, (data, checkpoint) => {
      if (!isMisdirected(tx, checkpoint, data)) return data
      const { transfer: _, ...rest } = data
      const nodeId = transferDestination(tx, checkpoint, data)
      // Every transfer has a new name, because an earlier copy may be about to be deleted.
      const name = copyName(newId(random), 0)
      return nodeId ? { ...rest, transfer: { nodeId, name, error: '' } } : rest
    })

  return new ObjectController(deps, {
    name: 'checkpoint-transfers',
    resource: 'checkpoint_transfers',
    kind: 'stack',
    select: ({ checkpoints }) => checkpoints.length > 0,
    decide(tx, { id }) {
      const copies = (): readonly StoredCopy[] => storedCopies(tx.resolve('stack', id))
      if (copies().some(each => isMisdirected(tx, each.checkpoint, each.data))) redirect(tx, id)
      // The newest checkpoint is the most likely to be needed.
      const operations = copies()
        .toReversed()
        .flatMap(each => {
          const { transfer, copy } = each.data
          // A move of a set-aside volume would cancel the transfer on the node, and vice versa.
          if (!transfer || tx.byName('volume', copy)[0]?.move) return []
          const earlier = listed.get(id)?.find(({ key }) => key === transfer.name)
          return earlier ?? transferOperation(deps, each, transfer)
        })
      listed.set(id, operations)
      return { operations }
    },
    forget: id => listed.delete(id),
  })
}

/** Returns the copies that have yet to reach their volumes, by volume name. */
export function pendingTransfers(tx: ReadTx): ReadonlyMap<string, readonly CheckpointTransfer[]> {
  const pending = new Map<string, CheckpointTransfer[]>()
  for (const { stack, checkpoint, data } of tx.list('stack').flatMap(storedCopies)) {
    const nodeId = transferDestination(tx, checkpoint, data)
    if (!nodeId) continue
    const volume = slotOf(tx, data)?.volumes[data.target] ?? data.volume
    const error = data.transfer?.nodeId === nodeId ? data.transfer.error : ''
    const transfer = { stack: nameOf(stack), checkpointId: checkpoint.id, error }
    pending.set(volume, [...(pending.get(volume) ?? []), transfer])
  }
  return pending
}

function storedCopies(stack: Stack): readonly StoredCopy[] {
  return stack.checkpoints.flatMap(checkpoint =>
    checkpoint.data.map(data => ({ stack, checkpoint, data })),
  )
}

function isMisdirected(tx: ReadTx, checkpoint: Checkpoint, data: CheckpointData): boolean {
  return transferDestination(tx, checkpoint, data) !== data.transfer?.nodeId
}

function changeData(
  tx: Tx,
  stackId: string,
  change: (data: CheckpointData, checkpoint: Checkpoint) => CheckpointData,
): void {
  changeCheckpoints(tx, stackId, all =>
    all.map(each => ({ ...each, data: each.data.map(data => change(data, each)) })),
  )
}

function transferOperation(
  deps: NodeLoopDeps,
  stored: StoredCopy,
  transfer: CheckpointCopy,
): ObjectOperation<void> {
  const { id } = stored.stack
  const isOwn = (data: CheckpointData): boolean => data.transfer?.name === transfer.name
  let [failingSinceMs, reported] = [Infinity, transfer.error]
  return {
    key: transfer.name,
    async run(context) {
      try {
        await sendCopy(deps, stored, transfer, context.signal)
      } catch (cause) {
        const [error, nowMs] = [toStatusError(cause), deps.clock.monotonic()]
        failingSinceMs = Math.min(failingSinceMs, nowMs)
        const isLasting = !isTransient(error) || nowMs >= failingSinceMs + REPORT_MS
        if (isLasting && error.message !== reported) {
          reported = error.message
          const failed = { ...transfer, error: reported }
          await context.write(tx =>
            changeData(tx, id, data => (isOwn(data) ? { ...data, transfer: failed } : data)),
          )
        }
        throw error
      }
    },
    retryInMs: () => (reported === '' ? RETRY_MS : REPORT_MS),
    store(tx) {
      changeData(tx, id, (data, checkpoint) =>
        isOwn(data) && !checkpoint.restore ? arrived(checkpoint, data, transfer) : data,
      )
      return true
    },
  }
}

/** The sweeper deletes the earlier copy. A set-aside volume stays, because only users remove those. */
function arrived(
  checkpoint: Checkpoint,
  transferring: CheckpointData,
  { nodeId, name }: CheckpointCopy,
): CheckpointData {
  const { transfer: _, ...data } = transferring
  return isSetAside(checkpoint)
    ? { ...data, replica: { nodeId, name, error: '' } }
    : { ...data, nodeId, copy: name }
}

async function sendCopy(
  deps: NodeLoopDeps,
  { checkpoint, data }: StoredCopy,
  { nodeId: toNodeId, name }: CheckpointCopy,
  signal: AbortSignal,
): Promise<void> {
  const { store } = deps
  const { volume, copy, leftAt } = usedCopy(data)
  const fromNodeId = store.view(tx => {
    const nodes = tx.list('node').filter(({ id, manager }) => manager || id === toNodeId)
    requireUpgraded(nodes, 'transferring a checkpoint')
    return transferSource(tx, checkpoint, data)
  })
  const on = <T>(nodeId: string, work: Promise<T>): Promise<T> =>
    work.catch((cause: unknown) => {
      throw store.view(tx => onNodeError(tx, nodeId, cause))
    })
  // The new copy is marked as complete, so it must not be made from one that is not.
  const check = checkpointOrder(v1.CheckpointOrder.Step.VERIFY, [{ volume, copy }])
  if (isCopyName(copy)) await on(fromNodeId, orderNode(deps, fromNodeId, check, signal))
  const offer = make(v1.OfferVolume, { toNodeId, ...(leftAt && { directory: leftAt }) })
  const offering = { moveId: '', volume: copy, kind: 'offer', offer } as const
  const opened = await on(fromNodeId, openOffer(deps, fromNodeId, offering, signal))
  try {
    const fetch = { fromNodeId, offer: opened.offer, last: true }
    const order = { moveId: '', volume: name, kind: 'fetch', fetch } as const
    await on(toNodeId, orderNode(deps, toNodeId, order, signal))
  } finally {
    opened.close()
  }
}

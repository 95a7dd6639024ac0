import {
  type MovedData,
  type Task,
  TaskState,
  v1,
  type Volume,
  type VolumeLeftover,
} from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { setAsideName } from '../../../../services/data/set-aside.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import {
  ObjectController,
  type Decision,
  type ObjectOperation,
} from '../../../controller/controller.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { orderNode, type NodeLoopDeps } from '../node-orders.ts'
import { nodeOfMovedData } from './old-copies.ts'
import { HEALTHY_FOR_MS, HealthyTimer, PROBATION_MS } from '../restore/healthy-timer.ts'
import { blocksTasks, homeNodeIds } from '../restore/state.ts'
import { removeSetAsideRecord, recordSetAside } from '../restore/set-aside.ts'
import { isOn } from '../together.ts'
import { tasksUsing } from '../users.ts'
import { isEngineUp } from '../../../../services/node/node.ts'

const { Kind } = v1.VolumeLeftover
/**
 * Maximum time that moved data keeps its name on the source node. It is set aside or removed
 * earlier if a task runs with the new copy.
 */
const UNUSED_MS = 60_000
const RETRY_MS = 5_000

/**
 * Returns the time at which leftover data can be removed, in Unix milliseconds, or 0 if it can be
 * removed immediately.
 */
export function removableAtMs(leftover: VolumeLeftover, isNewCopyUsed: boolean): number {
  const isSource = leftover.kind === Kind.SOURCE || leftover.kind === Kind.KEPT_SOURCE
  return isSource && !isNewCopyUsed ? leftover.sinceMs + UNUSED_MS : 0
}

/** Removes the data that volume moves leave behind, as soon as the nodes are reachable. */
export function leftoverCleaner(deps: NodeLoopDeps): LeaderLoop {
  const { store, clock, random, log } = deps
  /** By volume ID. */
  const timers = new Map<string, HealthyTimer>()

  const decide = (tx: ReadTx, volume: Volume, nowMs: number): Decision<boolean> => {
    const probation = timers.getOrInsertComputed(volume.id, () => new HealthyTimer())
    const found = volume.leftovers
      .filter(leftover => !awaitsRejoin(tx, volume, leftover))
      .map(leftover => scheduleRemoval(tx, volume, leftover, probation, nowMs))
    probation.keepOnly(new Set(found.map(due => keyOf(volume, due.leftover))))
    // A removal that has already started is completed even if it is no longer due.
    const operations = found.flatMap(
      due => loop.active(keyOf(volume, due.leftover)) ?? (due.atMs <= nowMs ? removal(due) : []),
    )
    return {
      operations,
      dueMs: Math.min(...found.map(({ atMs }) => atMs).filter(atMs => atMs > nowMs)),
    }
  }

  /**
   * Builds the operation that removes leftover data. Its result indicates whether the node still
   * has old data that was set aside.
   */
  const removal = ({
    volume,
    leftover,
    isSkipped,
    isProven,
  }: ScheduledRemoval): ObjectOperation<boolean> => {
    const { nodeId, moveId } = leftover
    const name = nameOf(volume)
    return {
      key: keyOf(volume, leftover),
      async run({ signal }) {
        const moved = store.view(tx => movedData(tx, volume, leftover))
        const order = {
          moveId,
          volume: name,
          kind: 'remove',
          remove: isProven ? { ...leftover, kind: Kind.SOURCE } : leftover,
          ...(moved && { moved }),
        } as const
        let hasSetAside = false
        if (!isSkipped)
          await orderNode(deps, nodeId, order, signal, report => {
            hasSetAside ||= report.setAside
          })
        return hasSetAside
      },
      retryInMs({ message: error }) {
        log.warn('failed to clean up after volume move; will retry', {
          volume: name,
          node: nodeId,
          error,
        })
        return RETRY_MS
      },
      store(tx, ended) {
        const now = tx.get('volume', volume.id)
        if (!now) return false
        const hasSetAside = 'result' in ended && ended.result
        // If the data was found on a node that rejoined with a new ID, stop waiting for the old ID.
        const isDone = (each: VolumeLeftover): boolean =>
          keyOf(now, each) === keyOf(now, leftover) ||
          (hasSetAside && each.moveId === moveId && awaitsRejoin(tx, now, each))
        tx.update('volume', { ...now, leftovers: now.leftovers.filter(each => !isDone(each)) })
        const details = { id: newId(random), atMs: clock.now(), reason: reasonOf(leftover) }
        if (hasSetAside) recordSetAside(tx, now, leftover, details)
        else if (!isSkipped && [Kind.REPLACED, Kind.ROLLBACK].some(kind => kind === leftover.kind))
          removeSetAsideRecord(tx, now, leftover)
        const [aside] = tx.byName('volume', setAsideName(name, moveId))
        const { oldCopy } = leftover
        if (hasSetAside && aside && oldCopy) tx.update('volume', { ...aside, oldCopy })
        return true
      },
    }
  }

  const loop: ObjectController<'volume', boolean> = new ObjectController(deps, {
    name: 'volume-tidier',
    resource: 'volume_removals',
    kind: 'volume',
    select: ({ leftovers }) => leftovers.length > 0,
    decide,
    forget: id => timers.delete(id),
  })
  return loop
}

function reasonOf({ kind }: VolumeLeftover): string {
  if (kind === Kind.SUPERSEDED) return 'replaced by data on another node'
  return kind === Kind.REPLACED ? 'replaced by a restore' : 'left by a move'
}

/** Returns what the leftover's node must record, if it had the volume's data. */
function movedData(
  tx: ReadTx,
  volume: Volume,
  { kind, moveId }: VolumeLeftover,
): MovedData | undefined {
  const isSource = kind === Kind.SOURCE || kind === Kind.KEPT_SOURCE || kind === Kind.SUPERSEDED
  const source = isSource ? nameOf(volume) : moveId === volume.id && volume.directory?.path
  if (!source) return undefined
  const nodeName = homeNodeIds(volume)
    .map(id => nodeNameOf(tx, id))
    .join(' or ')
  return { volumeId: volume.id, source, nodeName }
}

function keyOf({ id }: Volume, { moveId, kind, nodeId }: VolumeLeftover): string {
  return [id, moveId, kind, nodeId].join('/')
}

interface ScheduledRemoval {
  readonly volume: Volume
  readonly leftover: VolumeLeftover
  /**
   * The time at which the leftover data can be removed, in Unix milliseconds, or Infinity while its
   * node is not ready.
   */
  readonly atMs: number
  /**
   * Whether to remove only the record and not the data, because the node has left the cluster or
   * the data is being kept.
   */
  readonly isSkipped: boolean
  /**
   * Whether tasks already work with the moved data, so that its old copy is deleted instead of
   * being set aside first. A node cannot set data aside while its disk is full.
   */
  readonly isProven?: boolean
}

function scheduleRemoval(
  tx: ReadTx,
  volume: Volume,
  leftover: VolumeLeftover,
  probation: HealthyTimer,
  nowMs: number,
): ScheduledRemoval {
  const [key, due] = [keyOf(volume, leftover), dueOf(tx, volume, leftover)]
  if (leftover.oldCopy) {
    const nodeId = nodeOfMovedData(tx, volume, leftover.oldCopy, nowMs)
    const isProven = !!nodeId && probation.passedAtMs(tx, volume, key, nowMs, nodeId) <= nowMs
    return { ...due, isProven }
  }
  if (leftover.kind !== Kind.REPLACED) return due
  const passedAtMs = probation.passedAtMs(tx, volume, key, nowMs)
  const idleAtMs = isIdle(tx, volume, leftover) ? leftover.sinceMs + HEALTHY_FOR_MS : Infinity
  return replacedDueOf(due, Math.min(passedAtMs, idleAtMs), nowMs)
}

function dueOf(tx: ReadTx, volume: Volume, leftover: VolumeLeftover): ScheduledRemoval {
  const node = tx.get('node', leftover.nodeId)
  // Containers that were prepared for a failed move, or that ran with superseded data, must be
  // removed first.
  const hasContainers =
    (leftover.kind === Kind.PARTIAL || leftover.kind === Kind.SUPERSEDED) &&
    tasksUsing(tx, nameOf(volume), leftover.nodeId).length > 0
  // Leftover data on a node is removed in order, because each removal depends on which volume names
  // remain after the earlier removals.
  const isBehind = volume.leftovers
    .slice(0, volume.leftovers.indexOf(leftover))
    .some(
      each =>
        each.nodeId === leftover.nodeId && (blocksTasks(each) || each.kind === Kind.WORKSPACE),
    )
  const isNeeded = hasContainers || isBehind
  const isRemovable = !node || (isEngineUp(node) && !isNeeded)
  const isUsed = volume.copies.some(({ nodeId }) =>
    tasksUsing(tx, nameOf(volume), nodeId).some(task => observedState(task) === TaskState.RUNNING),
  )
  const atMs = isRemovable ? removableAtMs(leftover, isUsed) : Infinity
  const isKept = leftover.kind === Kind.REPLACED && !leftover.discard
  return { volume, leftover, atMs, isSkipped: !node || isKept }
}

/** Whether data is to be discarded, and there is no task whose health could be waited for. */
function isIdle(tx: ReadTx, volume: Volume, { discard }: VolumeLeftover): boolean {
  const users = (nodeId: string): readonly Task[] => tasksUsing(tx, nameOf(volume), nodeId)
  return discard === true && !['', ...homeNodeIds(volume)].flatMap(users).some(isDesired)
}

/**
 * The record of replaced data is removed once the tasks are healthy. If they take too long, the
 * data is kept even if the user has asked to discard it.
 */
function replacedDueOf(due: ScheduledRemoval, passedAtMs: number, nowMs: number): ScheduledRemoval {
  const endMs = due.leftover.sinceMs + PROBATION_MS
  if (nowMs >= endMs) return { ...due, atMs: 0, isSkipped: true }
  return { ...due, atMs: Math.min(endMs, Math.max(due.atMs, passedAtMs)) }
}

/**
 * Whether the node was removed while it had leftover data that must not be used if the node
 * rejoins.
 */
function awaitsRejoin(tx: ReadTx, volume: Volume, { kind, nodeId }: VolumeLeftover): boolean {
  if (tx.get('node', nodeId)) return false
  return kind === Kind.SUPERSEDED || (kind === Kind.ROLLBACK && isOn(volume, nodeId))
}

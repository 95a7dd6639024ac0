// The adapter for the operations that are stored in `Volume.move`: moves, restores in place
// (including failovers), and restores as a new volume. Each member has its own copy of the record.
import { type Task, v1, type Volume } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { storedWaitText, waitToStore } from '../../../services/wait/wait.ts'
import { dependentWait } from '../../gate/dependents.ts'
import { groupObstacle } from '../../gate/group.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { rehomeKeptSlot } from '../volumes/anonymous.ts'
import { releaseDirectory } from '../volumes/directories/release.ts'
import { hasRunningDependent, isDrainMove } from '../volumes/move/drain-order.ts'
import { withMoveAborted, withMoveCommitted } from '../volumes/move/end.ts'
import { CANCELLED } from '../volumes/move/request.ts'
import {
  endSuccessors,
  requestSuccessors,
  requireSuccessors,
  startSuccessors,
  successorsOf,
} from '../volumes/move/successors.ts'
import { abandonRestore, commitRestore } from '../volumes/restore/end.ts'
import { restoreGroupObstacle } from '../volumes/restore/group.ts'
import { hasWrongDataOn, needsCleanupOn } from '../volumes/restore/state.ts'
import { stopForMove } from '../volumes/stop-tasks.ts'
import { backupSource } from './backup-source.ts'
import { type ContainerDeps, containersToCheck, stopAndRecreate } from './containers.ts'
import type { DataOperation, OperationMember, OperationWait } from './operation.ts'
import { peerSource } from './peer-source.ts'
import { POLICIES } from './policy.ts'
import {
  isSettling,
  kindOf,
  membersWith,
  type VolumeMember,
  volumeObstacle,
} from './volume-members.ts'

type Members = readonly [VolumeMember, ...VolumeMember[]]

export interface RestoredMember extends VolumeMember {
  readonly hasSetAside: boolean
}

export interface VolumeOperationDeps extends ContainerDeps {
  /** Runs before a restore is committed. See manager/workloads/stack/backup/replaced.ts. */
  readonly recordReplaced: (tx: Tx, members: readonly RestoredMember[], nowMs: number) => void
}

/** Restores are listed first, so that they do not queue behind the moves of a drain. */
export function volumeOperations(deps: VolumeOperationDeps, tx: ReadTx): readonly DataOperation[] {
  const volumes = tx.list('volume').filter(({ move }) => move)
  const restored = volumes.filter(({ move }) => move?.restore)
  const moved = volumes.filter(({ move }) => !move?.restore)
  const operations: DataOperation[] = []
  const listed = new Set<string>()
  for (const { id } of [...restored, ...moved]) {
    const operation = listed.has(id) ? undefined : readOperation(deps, tx, id)
    if (!operation) continue
    operations.push(operation)
    for (const { subject } of operation.members) listed.add(subject.id)
  }
  return operations
}

/**
 * Aborts the volume's operation for all of its members, unless it has ended already. Their tasks
 * keep running, or restart, with the old data. Returns the updated volume.
 */
export function abortOperation(tx: Tx, volume: Volume, nowMs: number, error = CANCELLED): Volume {
  for (const { volume: each, move } of membersWith(tx, volume.id))
    if (kindOf(move) === 'restore') abandonRestore(tx, each, error, nowMs)
    else {
      endSuccessors(tx, each, error, nowMs)
      tx.update('volume', withMoveAborted(each, error, nowMs))
    }
  return tx.get('volume', volume.id) ?? volume
}

function readOperation(
  deps: VolumeOperationDeps,
  tx: ReadTx,
  volumeId: string,
): DataOperation | undefined {
  const [first, ...others] = membersWith(tx, volumeId)
  // A failed restore has left a new volume without data, so the user must decide how to proceed.
  if (!first || first.move.error !== '') return undefined
  const { clock } = deps
  const { volume, move } = first
  const members: Members = [first, ...others]
  const isStaging = !members.some(each => isSettling(each.move))
  const reportedWait = move.groupWait ?? ''
  const isReported = others.every(each => (each.move.groupWait ?? '') === reportedWait)
  return {
    id: move.id,
    subject: { kind: 'volume', id: volumeId },
    policy: POLICIES[kindOf(move)],
    phase: isStaging ? 'staging' : 'stopping',
    members: members.map(each => memberOf(deps, tx, each)),
    isHeld: members.every(each => isSettling(each.move)),
    isUrgent: move.restore?.automatic === true,
    obstacle: volumeObstacle(tx, members),
    wait: isStaging ? stopWait(tx, members, clock.now()) : undefined,
    reportedWait: isReported ? reportedWait : undefined,
    successors: isStaging && !move.restore ? successorsOf(tx, volumesOf(members)) : undefined,
    record: {
      reread: now => readOperation(deps, now, volumeId),
      report: (writing, wait) => report(writing, members, wait),
      prepare(writing, tasks) {
        const reason = `volume ${nameOf(volume)} is moving to that node`
        requestSuccessors(writing, move, tasks, { reason, nowMs: clock.now() })
      },
      stop: writing => stop(deps, writing, members),
      commit: (writing, setAside) =>
        kindOf(move) === 'restore'
          ? commitInPlace(deps, writing, members, setAside)
          : commitMove(writing, members, clock.now()),
      abort: (writing, error) => void abortOperation(writing, volume, clock.now(), error),
    },
  }
}

function memberOf(deps: VolumeOperationDeps, tx: ReadTx, member: VolumeMember): OperationMember {
  const { volume, move, users } = member
  const { id, fromNodeId, toNodeId, restore } = move
  return {
    id,
    subject: { kind: 'volume', id: volume.id },
    logFields: { volume: nameOf(volume), from: fromNodeId, to: toNodeId },
    source: restore ? backupSource(deps, member) : peerSource(deps, member),
    users,
    areUsersLost: isLostNode(tx.get('node', fromNodeId)),
    awaitsCleanup:
      needsCleanupOn(volume, toNodeId) || (!restore && hasWrongDataOn(volume, fromNodeId)),
    stopContainers:
      containersToCheck(member).length > 0 ? stopAndRecreate(deps, member) : undefined,
  }
}

/** Returns why the gate would not let the users stop now. */
function stopWait(tx: ReadTx, members: Members, nowMs: number): OperationWait | undefined {
  const [{ move }] = members
  const users = usersOf(members)
  if (move.restore) {
    const text = move.force ? undefined : restoreGroupObstacle(tx, users, nowMs)
    return text === undefined ? undefined : { text }
  }
  const wait = groupObstacle(tx, users) ?? dependentWait(tx, users, nowMs, isForDrain(tx, members))
  const details = waitToStore(wait, nowMs)
  return wait && { text: storedWaitText(details), details }
}

function report(tx: Tx, members: Members, { text, details }: OperationWait): void {
  for (const { volume, move } of members) {
    const { wait: _, ...rest } = move
    const wait = { groupWait: text, ...(details && { wait: details }) }
    tx.update('volume', { ...volume, move: { ...rest, ...wait } })
  }
}

function stop({ clock, random, remake }: VolumeOperationDeps, tx: Tx, members: Members): void {
  const nowMs = clock.now()
  const checked = new Set(members.flatMap(containersToCheck).map(({ id }) => id))
  const isOrdered = isForDrain(tx, members)
  const wait = stopForMove(tx, volumesOf(members), members[0].move, {
    nowMs,
    stopsLater: task =>
      checked.has(task.id) || (isOrdered && hasRunningDependent(tx, task, usersOf(members))),
    remake: (container, task) => remake(tx, container, task, newId(random), nowMs),
  })
  const unheld = volumesOf(members.filter(({ move }) => !isSettling(move)))
  if (wait || unheld.length === 0) return
  requireSuccessors(tx, volumesOf(members))
  const settling = { phase: v1.VolumeMove.Phase.SETTLING, settlingAtMs: nowMs }
  for (const volume of unheld.flatMap(({ id }) => tx.get('volume', id) ?? []))
    if (volume.move) tx.update('volume', { ...volume, move: { ...volume.move, ...settling } })
}

function commitMove(tx: Tx, members: Members, nowMs: number): void {
  for (const { volume, move } of members) {
    startSuccessors(tx, move)
    rehomeKeptSlot(tx, volume)
  }
  for (const { volume } of members) {
    tx.update('volume', withMoveCommitted(volume, nowMs))
    releaseDirectory(tx, volume.id, nowMs)
  }
}

function commitInPlace(
  { clock, random, recordReplaced }: VolumeOperationDeps,
  tx: Tx,
  members: Members,
  setAside: ReadonlySet<string>,
): void {
  const nowMs = clock.now()
  const restored = members.map(each => ({ ...each, hasSetAside: setAside.has(each.move.id) }))
  recordReplaced(tx, restored, nowMs)
  for (const { volume, hasSetAside } of restored)
    commitRestore(tx, volume, { hasSetAside, id: newId(random), nowMs })
}

function isForDrain(tx: ReadTx, members: Members): boolean {
  return members.some(({ volume }) => isDrainMove(tx, volume))
}

function volumesOf(members: readonly VolumeMember[]): readonly Volume[] {
  return members.map(({ volume }) => volume)
}

function usersOf(members: Members): readonly Task[] {
  return [...new Map(members.flatMap(({ users }) => users).map(task => [task.id, task])).values()]
}

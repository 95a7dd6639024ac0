import { TaskState, type VolumeBackup } from '../../../../proto/index.ts'
import { newId } from '../../../../runtime/random.ts'
import { RESOURCE_LIMITS } from '../../../../runtime/resource-limits.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import {
  type LeaderOperation,
  type OperationPlan,
  OperationRunner,
} from '../../../controller/operations.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import { isScheduleSuspended } from '../restore/state.ts'
import { awaitsFirstData, type StackWait } from './first-backup.ts'
import { BackupGroupWaits, GROUP_POLL_MS, groupKeys } from './groups.ts'
import { backupOperation, type SetSummary } from './operation.ts'
import { CHECK_INTERVAL_MS, isLate, nextCheckMs, plannedBackup } from './schedule.ts'
import {
  exclusionKey,
  isCurrent,
  isDefaultRun,
  isJoined,
  joinRun,
  perDestination,
  readySet,
  runKey,
  type SetMember,
  type SetMembers,
  smallNodeKeys,
  storedRun,
  updateRun,
} from './set.ts'
import { awaitsStackStart } from './stopped-users.ts'
import type { StatusError } from '../../../../runtime/errors.ts'

/**
 * Backups to other destinations than a volume's most frequent one may use half of the leader's
 * capacity, so that slow nightly uploads leave room for the backups that failover depends on.
 */
const SECONDARY_MAX = RESOURCE_LIMITS.volume_backups.limit / 2

/** What only the leader's memory has about the backups that have not started. */
export interface BackupQueue {
  /** Whether the run has not started, while others are running. */
  isQueued(runId: string): boolean
  /** Returns when the run stops waiting for its group, or 0. */
  groupDeadlineMs(runId: string): number
}

/** Runs the requested and scheduled volume backups. */
export function volumeBackups(
  deps: NodeLoopDeps,
  awaitsStackData: StackWait,
): {
  readonly loop: LeaderLoop
  readonly queue: BackupQueue
} {
  const { store, clock, random, log } = deps
  /**
   * The most recently planned backup sets. A set's members do not change while its backup is
   * running.
   */
  let sets: readonly SetMembers[] = []
  /** Whether the start of a task could cause a delayed backup to become due. */
  let awaitsTasks = false
  const interruptions = new Map<string, number>()
  const groupWaits = new BackupGroupWaits()
  /** The running backups that have to wait for a group again, by runKey(). */
  const postponed = new Set<string>()
  /** The backups of this pass whose wait has run out, by runKey(). */
  const timedOut = new Map<string, StatusError>()
  /** The runs that the latest pass found requested, and not running. */
  let pendingIds: ReadonlySet<string> = new Set()
  const configured = (): readonly SetMember[] =>
    store.view(tx => {
      const volumes = tx
        .list('volume')
        .flatMap(perDestination)
        .filter(each => !isScheduleSuspended(each))
      const filled = volumes.filter(
        volume =>
          !awaitsFirstData(tx, volume, clock.now(), awaitsStackData) &&
          !awaitsStackStart(tx, volume),
      )
      awaitsTasks =
        filled.length < volumes.length || filled.some(each => isStackWaiting(each.backup, tx))
      return filled
    })

  /** A volume's own backups continue while those of its stack wait. */
  const isStackWaiting = (backup: VolumeBackup, tx: ReadTx): boolean =>
    Boolean(backup.stackSet?.everyMs) && awaitsStackData(tx, backup, clock.now())

  const plan = async (writer: LoopWriter): Promise<OperationPlan<SetSummary>> => {
    const nowMs = clock.now()
    const members = configured()
    const due = store.view(tx => members.filter(each => planned(tx, each, nowMs)))
    for (const each of due) await schedule(writer, each, nowMs)
    // A backup that this pass does not list is cancelled.
    const cancelled = new Set(postponed)
    postponed.clear()
    sets = await wantedSets(writer, cancelled)
    const keys = new Set(sets.map(runKey))
    for (const key of interruptions.keys()) if (!keys.has(key)) interruptions.delete(key)
    const operations = sets.map(set => runner.active(runKey(set)) ?? operationOf(set))
    const backups = configured().map(({ backup }) => backup)
    const checkMs =
      store.view(tx => nextCheckMs(backups, nowMs, each => isStackWaiting(each, tx))) ??
      (awaitsTasks ? nowMs + CHECK_INTERVAL_MS : undefined)
    const dueMs = groupWaits.isWaiting || cancelled.size > 0 ? nowMs + GROUP_POLL_MS : checkMs
    return { operations, dueMs }
  }

  const operationOf = (set: SetMembers): LeaderOperation<SetSummary> => {
    const operation = backupOperation(deps, set, interruptions, () => {
      postponed.add(runKey(set))
      runner.trigger()
    })
    const error = timedOut.get(runKey(set))
    return error ? { ...operation, isUrgent: true, run: () => Promise.reject(error) } : operation
  }

  /**
   * Returns the running backup sets, followed by the sets that can start, ordered by request time.
   */
  const wantedSets = async (
    writer: LoopWriter,
    cancelled: ReadonlySet<string>,
  ): Promise<readonly SetMembers[]> => {
    groupWaits.begin()
    timedOut.clear()
    const wanted = store.view(tx =>
      sets.filter(
        set => runner.active(runKey(set)) && !cancelled.has(runKey(set)) && isCurrent(tx, set),
      ),
    )
    const keysOf = (set: SetMembers): readonly string[] =>
      store.view(tx => [...set.map(exclusionKey), ...groupKeys(tx, set), ...smallNodeKeys(tx, set)])
    const isSecondary = (set: SetMembers): boolean =>
      store.view(tx => !set.some(member => isDefaultRun(tx, member)))
    const busy = new Set(wanted.flatMap(keysOf))
    const running = new Set(wanted.flat().map(({ id, backup }) => id + backup.runId))
    let secondary = wanted.filter(isSecondary).length
    const isIdle = ({ backup }: SetMember): boolean => backup.runId === ''
    const pending = configured()
      .filter(each => !isIdle(each))
      .toSorted((a, b) => a.backup.askedAtMs - b.backup.askedAtMs)
    for (const each of pending) {
      if (running.has(each.id + each.backup.runId)) continue
      const ready = (): SetMembers | undefined => store.view(tx => readySet(tx, each, busy))
      let set = ready()
      if (set && !isJoined(set)) {
        await writer.one({ kind: 'volume', id: each.id }, tx => {
          const current = readySet(tx, each, busy)
          if (current) joinRun(tx, current, () => newId(random))
        })
        set = ready()
      }
      if (!set || !isJoined(set) || keysOf(set).some(key => busy.has(key))) continue
      if (cancelled.has(runKey(set))) continue
      const verdict = store.view(tx => groupWaits.check(tx, set, clock.monotonic()))
      if (!verdict) continue
      if (verdict !== true) timedOut.set(runKey(set), verdict)
      else if (isSecondary(set) && ++secondary > SECONDARY_MAX) continue
      wanted.push(set)
      for (const key of keysOf(set)) busy.add(key)
    }
    pendingIds = new Set(
      pending
        .filter(({ id, backup }) => !running.has(id + backup.runId))
        .map(({ backup }) => backup.runId),
    )
    return wanted
  }

  /** Returns the member's next state, if its backup has become due or overdue. */
  const planned = (tx: ReadTx, member: SetMember, nowMs: number): VolumeBackup | undefined => {
    const stored = storedRun(tx, member)
    if (!stored) return undefined
    const [isOverdue, isWaiting] = [isLate(stored, nowMs), isStackWaiting(stored.backup, tx)]
    return plannedBackup(stored.backup, isOverdue, nowMs, () => newId(random), isWaiting)
  }

  const schedule = async (writer: LoopWriter, member: SetMember, nowMs: number): Promise<void> => {
    const after = await writer.one({ kind: 'volume', id: member.id }, tx => {
      const backup = planned(tx, member, nowMs)
      if (backup) updateRun(tx, member, () => backup)
      return backup
    })
    if (after?.late === true)
      log.warn('volume backup is overdue', { volume: member.id, error: after.error })
  }

  const runner: OperationRunner<SetSummary> = new OperationRunner(deps, {
    name: 'volume-backups',
    resource: 'volume_backups',
    notice: change =>
      change.kind === 'task'
        ? awaitsTasks && change.after?.status?.state === TaskState.RUNNING
        : change.kind === 'volume' && Boolean(change.before?.backup ?? change.after?.backup),
    plan,
    stopped() {
      interruptions.clear()
      postponed.clear()
      groupWaits.begin()
    },
  })
  const queue: BackupQueue = {
    isQueued(runId) {
      const started = sets.filter(set => runner.active(runKey(set))).flat()
      const isOwn = ({ backup }: SetMember): boolean => backup.runId === runId
      return pendingIds.has(runId) && started.length > 0 && !started.some(isOwn)
    },
    groupDeadlineMs(runId) {
      const leftMs = groupWaits.leftMs(runId, clock.monotonic())
      return leftMs === undefined ? 0 : clock.now() + Math.round(leftMs)
    },
  }
  return { loop: runner, queue }
}

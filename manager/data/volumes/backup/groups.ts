// A backup interrupts only one member of a group at a time.
import type { Task, Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { groupObstacle, groupsOfTasks } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { tasksUsing } from '../users.ts'
import { runKey, type SetMember, type SetMembers } from './set.ts'
import { pausesIfNeeded } from '../../../../services/backup/mode.ts'
import { storedWaitText, waitText, waitToStore } from '../../../../services/wait/wait.ts'

/** After this wait, the backup fails, so that users learn why they have none. */
const WAIT_LIMIT_MS = 5 * 60_000
export const GROUP_POLL_MS = 1_000

export function usersOfAll(tx: ReadTx, volumes: readonly Volume[]): readonly Task[] {
  return volumes.flatMap(volume =>
    volume.copies.flatMap(({ nodeId }) => tasksUsing(tx, nameOf(volume), nodeId)),
  )
}

/** Backups that share a key run in turn. A slow nightly one does not hold up the frequent ones. */
export function groupKeys(tx: ReadTx, set: readonly SetMember[]): readonly string[] {
  const interrupting = set.filter(
    ({ backup }) => backup.stop || backup.pause || pausesIfNeeded(backup),
  )
  return groupsOfTasks(tx, usersOfAll(tx, interrupting)).map(
    ([{ services }]) => `group ${services[0]?.id} ${set[0]?.backup.everyMs}`,
  )
}

/** Returns what a backup that stops the volume's tasks would have to wait for, or ''. */
export function groupWaitText(tx: ReadTx, volume: Volume, nowMs: number): string {
  return storedWaitText(waitToStore(groupObstacle(tx, usersOfAll(tx, [volume])), nowMs))
}

/**
 * The backups that are waiting for their groups. They do not run meanwhile, so they hold none of
 * the capacity that other stacks' backups need. A new leader starts each wait again.
 */
export class BackupGroupWaits {
  /** The monotonic time at which each wait began, by runKey(). */
  #sinceMs = new Map<string, number>()
  #earlier = new Map<string, number>()

  get isWaiting(): boolean {
    return this.#sinceMs.size > 0
  }

  /** Returns how much longer a run may wait, or undefined if it is not waiting. */
  leftMs(runId: string, monotonicMs: number): number | undefined {
    for (const [key, sinceMs] of this.#sinceMs)
      if (key.split(',').includes(runId)) return sinceMs + WAIT_LIMIT_MS - monotonicMs
    return undefined
  }

  /** Begins a pass. A wait ends unless the pass checks it again. */
  begin(): void {
    this.#earlier = this.#sinceMs
    this.#sinceMs = new Map()
  }

  /** Returns whether the set may start, or the error with which it fails. */
  check(tx: ReadTx, set: SetMembers, monotonicMs: number): boolean | StatusError {
    const stopping = set.filter(({ backup }) => backup.stop)
    const wait = groupObstacle(tx, usersOfAll(tx, stopping))
    if (!wait) return true
    const sinceMs = this.#earlier.get(runKey(set)) ?? monotonicMs
    this.#sinceMs.set(runKey(set), sinceMs)
    if (monotonicMs - sinceMs < WAIT_LIMIT_MS) return false
    return new StatusError('FailedPrecondition', `timed out ${waitText(wait)}`)
  }
}

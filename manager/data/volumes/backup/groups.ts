// A backup interrupts only one member of a group at a time.
import type { Task, Volume } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { groupObstacle, groupsOfTasks } from '../../../gate/group.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { NodeLoopDeps } from '../node-orders.ts'
import { tasksUsing } from '../users.ts'
import type { SetMember } from './set.ts'
import { pausesIfNeeded } from '../../../../services/model/backup-mode.ts'
import { storedWaitText, waitText, waitToStore } from '../../../../services/model/wait.ts'

/** After this wait, the backup fails, so that users learn why they have none. */
const WAIT_LIMIT_MS = 5 * 60_000
const POLL_MS = 1_000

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

/** @throws StatusError FailedPrecondition if the groups cannot spare the volumes' tasks in time */
export async function awaitGroups(
  { store, clock }: NodeLoopDeps,
  volumes: readonly SetMember[],
  signal: AbortSignal,
): Promise<void> {
  const endMs = clock.monotonic() + WAIT_LIMIT_MS
  for (;;) {
    const wait = store.view(tx => groupObstacle(tx, usersOfAll(tx, volumes)))
    if (!wait) return
    if (clock.monotonic() >= endMs)
      throw new StatusError('FailedPrecondition', `timed out ${waitText(wait)}`)
    await sleep(clock, POLL_MS, signal)
  }
}

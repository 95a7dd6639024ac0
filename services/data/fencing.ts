// An exclusive volume is used by one task at a time, even during a network partition. The agent of
// a partitioned node stops the task when its lease expires, and only then do the managers assign
// the volume to another task. The same lease protects volumes that can fail over
// (manager/relocation/failover/leases.ts).
import { type Node, type Task, TaskState } from '../../proto/index.ts'
import { isDesired, observedState } from '../task/task.ts'

/**
 * How long a task may keep using its exclusive volumes after the managers last acknowledged its
 * node.
 */
export const LEASE_MS = 30_000
/**
 * The lease duration for a task that is already running when the agent starts. It applies until the
 * managers confirm the task.
 */
export const UNCONFIRMED_LEASE_MS = 10_000
/** Grace period between the stop signal and SIGKILL after a lease has expired. */
export const FENCE_GRACE_MS = 5_000
/**
 * How long after losing contact with a node the managers can assume that its leases have expired.
 * This allows for both lease durations (LEASE_MS and UNCONFIRMED_LEASE_MS), the time needed to stop
 * the task, and a safety margin in case a former leader was still acknowledging the node.
 */
export const FENCED_AFTER_MS = 60_000
/** What a watchdog sends on the node's volume port once it has stopped the leased containers. */
export const FENCE_RECEIPT = 'fenced'

/**
 * A `docker run` label that lists the volumes that the container uses exclusively, e.g. `db,cache`.
 */
export const EXCLUSIVE_LABEL = 'io.skein.exclusive'

/**
 * Uses only cheap comparisons, because the scheduler calls this function several times per
 * placement.
 */
export function hasExclusiveVolume({ spec }: Pick<Task, 'spec'>): boolean {
  const container = spec?.container
  if (!container) return false
  for (const { volumeExclusive } of container.mounts) if (volumeExclusive) return true
  return (container.labels[EXCLUSIVE_LABEL] ?? '') !== ''
}

/** Whether a node's leased containers keep running, with neither an agent nor a watchdog. */
export function outlivesLease({ status, description }: Node): boolean {
  const isWatched = description?.hasWatchdog && !description.leaseSuspended
  return status?.unattended === true && !isWatched
}

/** The names of the volumes that the container's label marks as exclusive. */
export function labelledExclusive({ spec }: Pick<Task, 'spec'>): readonly string[] {
  const text = spec?.container?.labels[EXCLUSIVE_LABEL] ?? ''
  return text === '' ? [] : text.split(',').map(name => name.trim())
}

/**
 * Whether the agent has fenced the task, and the managers have not ended it yet. This is the only
 * case in which a task that should be running shuts down with an error.
 */
export function wasFenced(task: Task): boolean {
  return observedState(task) === TaskState.SHUTDOWN && task.status?.error !== '' && isDesired(task)
}

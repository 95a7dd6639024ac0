// Decides whether the volumes of a lost node fail over, and which backups to restore. Safety
// depends only on fencing, which the leader times with its monotonic clock. The wall clock is only
// used to decide when to start and how old a backup is. If only the node's engine is down, its
// agent reports which containers have exited, and that takes the place of fencing.
import { type Node, type Volume, type Task, TaskState } from '../../../proto/index.ts'
import { outlivesLease } from '../../../services/data/fencing.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { BackupSource } from '../../data/volumes/backup/sources.ts'
import { hasConfirmedLease } from '../../data/volumes/restore/lost-home.ts'
import { isOutOfService } from '../../data/volumes/restore/state.ts'
import { isLostNode, engineProblem, isEngineDown } from '../../../services/node/node.ts'
import {
  appliedAtMs,
  hasProcess,
  diedWithoutEngine,
  isRestartedByEngine,
  isStandalone,
  isTerminal,
  observedState,
  taskName,
} from '../../../services/task/task.ts'
import { backupMode } from '../../../services/backup/mode.ts'
import { MAY_BE_INCONSISTENT } from '../../../services/backup/inconsistent.ts'
import { volumeRestoreCommand } from '../../../services/backup/restore-command.ts'

/** Delay before retrying a failover whose restore failed. */
export const RETRY_MS = 30_000

export interface FailoverMember {
  readonly volume: Volume
  /** The volume's available backups, newest first. */
  readonly sources: readonly BackupSource[]
}

export interface FailoverInput {
  /** The volumes that tasks mount together. */
  readonly members: readonly FailoverMember[]
  /** The node that holds the volumes' data, or undefined if that node has been removed. */
  readonly home: Node | undefined
  /** The tasks on that node that mount the volumes, including those that have terminated. */
  readonly tasks: readonly Task[]
  /**
   * `manual` skips the policy's `after` delay. `forced` also ignores all safety checks. `dry-run`
   * predicts what `automatic` decides after the delay.
   */
  readonly mode: 'automatic' | 'manual' | 'forced' | 'dry-run'
  /** The current time, in Unix milliseconds. */
  readonly nowMs: number
}

export type FailoverDecision =
  /** No action is needed: the volumes' node is not lost, or has not been lost for long enough. */
  | { readonly do: 'wait'; readonly dueMs?: number }
  | {
      readonly do: 'block'
      /**
       * The reason why the failover is blocked. It is stored, so it must not include the current
       * time.
       */
      readonly obstacle: string
      /** Whether a forced failover can override the blocking condition. */
      readonly isForcible?: boolean
      readonly dueMs?: number
    }
  | {
      readonly do: 'restore'
      /**
       * The volumes to restore. Each volume lists only the backup sources that have the chosen
       * backup.
       */
      readonly members: readonly FailoverMember[]
      readonly capturedAtMs: number
      /** The data loss window: the time between the backup and the loss of the volumes' node. */
      readonly lostMs: number
    }

export function decideFailover(input: FailoverInput): FailoverDecision {
  const { members, home, tasks, mode } = input
  if (!isOutOfService(home) || members.some(({ volume }) => volume.move)) return { do: 'wait' }
  const writer = tasks.find(mayBeWriting)
  if (home && isEngineDown(home) && writer)
    return {
      do: 'block',
      obstacle: `Docker Engine on ${nodeName(home)} is not responding, but ${taskName(writer)} may still be running there; restart the engine, or power off the host`,
    }
  const delay = mode === 'automatic' || mode === 'dry-run' ? delayOf(input) : undefined
  if (delay) return delay
  const unsaved = members.find(({ sources }) => sources.length === 0)
  if (unsaved)
    return {
      do: 'block',
      obstacle: `no available node has a verified backup of volume ${nameIn(unsaved)}`,
    }
  const set = newestSet(members)
  const chosen = set ?? members.map(member => withSet(member, member.sources[0]?.setId ?? ''))
  const capturedAtMs = Math.min(...chosen.map(({ sources }) => sources[0]?.capturedAtMs ?? 0))
  const lostMs = Math.max(0, outageStartMs(input) - capturedAtMs)
  const torn = tornObstacle(chosen)
  if (torn !== '') return { do: 'block', obstacle: torn }
  const risk =
    fenceRisk(input) ||
    restoreRisk(input) ||
    (set ? '' : setRisk(members)) ||
    ageRisk(input, lostMs)
  if (risk !== '' && mode !== 'forced') return { do: 'block', obstacle: risk, isForcible: true }
  return { do: 'restore', members: chosen, capturedAtMs, lostMs }
}

function mayBeWriting(task: Task): boolean {
  const state = observedState(task)
  if (diedWithoutEngine(task)) return false
  return (
    state === TaskState.STARTING ||
    (state === TaskState.RUNNING && (!isStandalone(task) || hasProcess(task)))
  )
}

/** Containers can outlive their engine, in which case the outage begins when the last one exits. */
function outageStartMs({ home, tasks, nowMs }: FailoverInput): number {
  const exits = isEngineDown(home)
    ? tasks.filter(task => task.status?.runningAtMs).map(appliedAtMs)
    : []
  return Math.max(home?.status?.sinceMs ?? nowMs, ...exits)
}

/**
 * Returns the decision that delays or blocks an automatic failover, or undefined if the failover
 * may proceed.
 */
function delayOf(input: FailoverInput): FailoverDecision | undefined {
  const { members, home, mode } = input
  const nowMs = mode === 'dry-run' ? Infinity : input.nowMs
  const afterMs = Math.max(...members.map(({ volume }) => volume.failover?.afterMs ?? 0))
  const dueMs = home?.status ? outageStartMs(input) + afterMs : nowMs
  if (nowMs < dueMs) return { do: 'wait', dueMs }
  const without = members.find(({ volume }) => !volume.failover)
  if (without) {
    const obstacle = `volume ${nameIn(without)} is mounted together with this volume and has no failover policy`
    return { do: 'block', obstacle, ...(without.sources.length > 0 && { isForcible: true }) }
  }
  // Fencing takes longer than the policy's `after` delay only if a new leader had to restart the
  // fencing timer.
  if (home?.status && isLostNode(home) && !home.status.fenced && !outlivesLease(home))
    return { do: 'wait' }
  for (const { lastMove, lastFailover } of members.map(({ volume }) => volume)) {
    if (!lastMove || lastMove.id !== lastFailover?.moveId || lastMove.error === '') continue
    const retryMs = lastMove.endedAtMs + RETRY_MS
    if (nowMs < retryMs)
      return { do: 'block', obstacle: `the last attempt failed: ${lastMove.error}`, dueMs: retryMs }
  }
  return undefined
}

/**
 * Returns the reason why containers may still be running on the volumes' node, or '' if they are
 * known to have stopped.
 */
function fenceRisk({ members, home, tasks, mode }: FailoverInput): string {
  if (!home)
    return "the volume's node was removed from the cluster, and its containers may still be running"
  const host = nodeName(home)
  if (isEngineDown(home)) {
    const restarted = tasks.find(
      task => isRestartedByEngine(task) && !isTerminal(observedState(task)),
    )
    return restarted
      ? `container ${taskName(restarted)} has a restart policy, so Docker Engine on ${host} may start it again when the engine returns`
      : ''
  }
  if (engineProblem(home) !== undefined && tasks.some(mayBeWriting))
    return `Docker Engine on ${host} was not responding when the node was lost, so its containers may still be running`
  if (outlivesLease(home))
    return `the daemon on ${host} exited or had no fencing watchdog when the node was lost, so its containers may still be running`
  if (mode === 'dry-run' && !home.description?.hasWatchdog)
    return `${host} has no working fencing watchdog; upgrade its daemon, or see its log`
  const unconfirmed = members.find(member => !hasConfirmedLease(home, nameIn(member)))
  if (unconfirmed && !unconfirmed.volume.failover)
    return `volume ${nameIn(unconfirmed)} has no failover policy, so its containers may still be running on ${host}`
  if (unconfirmed)
    return `${host} has not confirmed the failover policy of volume ${nameIn(unconfirmed)}, so its containers may still be running`
  return home.status?.fenced
    ? ''
    : `containers on ${host} may keep running for up to a minute after the node is lost`
}

function restoreRisk({ members }: FailoverInput): string {
  const waiting = members.find(({ volume }) => volume.awaitsInventory)
  return waiting
    ? `the cluster was restored from a backup, and another node may be writing to a newer copy of volume ${nameIn(waiting)}`
    : ''
}

function setRisk(members: readonly FailoverMember[]): string {
  return `the backups of volumes ${members.map(nameIn).join(', ')} were not taken at the same point in time`
}

/** The mode `live` accepts this risk. `--force` does not, because an older backup may be good. */
function tornObstacle(members: readonly FailoverMember[]): string {
  const torn = members.find(
    ({ volume, sources }) => sources[0]?.torn && backupMode(volume.backup ?? {}) !== 'live',
  )
  if (!torn) return ''
  const name = nameIn(torn)
  const command = volumeRestoreCommand({ id: name }, torn.sources[0]?.snapshot || 'ID')
  return `the latest backup of volume ${name} ${MAY_BE_INCONSISTENT}; to list the others, run: skein volume backups ${name}; to restore this one anyway, run: ${command}`
}

function ageRisk({ members, mode }: FailoverInput, lostMs: number): string {
  const maxAgeMs = Math.min(...members.map(({ volume }) => volume.failover?.maxAgeMs ?? Infinity))
  if (lostMs <= maxAgeMs) return ''
  if (mode === 'dry-run') return `the latest backup is more than ${formatDuration(maxAgeMs)} old`
  const age = formatDuration(Math.ceil(lostMs / 1_000) * 1_000)
  return `the latest backup was ${age} old when the node was lost (limit: ${formatDuration(maxAgeMs)})`
}

/**
 * Returns the newest set of backups that were all taken at the same point in time, or undefined if
 * there is no such set.
 */
function newestSet(members: readonly FailoverMember[]): readonly FailoverMember[] | undefined {
  for (const { setId } of members[0]?.sources ?? []) {
    if (setId === '' && members.length > 1) continue
    const set = members.map(member => withSet(member, setId))
    if (set.every(({ sources }) => sources.length > 0)) return set
  }
  return undefined
}

function withSet({ volume, sources }: FailoverMember, setId: string): FailoverMember {
  return { volume, sources: sources.filter(source => source.setId === setId) }
}

const nameIn = ({ volume }: FailoverMember): string => nameOf('volume', volume)

import { BackupPhase } from '../../../../proto/index.ts'
import { messageOf, StatusError } from '../../../../runtime/errors.ts'
import { newId } from '../../../../runtime/random.ts'
import type { LeaderOperation, OperationContext } from '../../../controller/operations.ts'
import { incrementCounter } from '../../../metrics/instruments.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { Tx } from '../../../state/store/types.ts'
import { isTransient, type NodeLoopDeps, orderNodes } from '../node-orders.ts'
import { stopForBackup } from '../stop-tasks.ts'
import { homeNodeIds } from '../restore/state.ts'
import { mayLackRepository } from './default-password.ts'
import { GROUP_POLL_MS } from './groups.ts'
import { storableSummary } from './known-repositories.ts'
import {
  type LinkedPart,
  nodeParts,
  setOrders,
  withDestinations,
  withNodeName,
} from './node-parts.ts'
import { afterRun, type BackupRunSummary, withSnapshot } from './schedule.ts'
import { isCurrent, runKey, type SetMember, type SetMembers, storedRun, updateRun } from './set.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { isStackRun, stackSetId } from '../../../../services/backup/stack-backup.ts'

/** How long to retry an unreachable node before the backup fails. */
const RETRY_TIMEOUT_MS = 120_000
/** However old a run is, each leader retries it for this long after its first interruption. */
const RECONNECT_MS = 60_000
const RETRY_MS = 5_000
/** How long a running backup waits for a group, while it occupies the leader and its node. */
const GROUP_WAIT_MS = 20_000

/** The result for each volume in a backup set, keyed by volume ID. */
export type SetSummary = ReadonlyMap<string, BackupRunSummary>

/**
 * Creates the operation that backs up a set of volumes once. It sends the backup request to their
 * nodes and stores the results.
 * @param interruptions the monotonic time at which each run first failed, by runKey()
 * @param postpone cancels the operation, which starts again once its groups can spare its tasks
 */
export function backupOperation(
  deps: NodeLoopDeps,
  members: SetMembers,
  interruptions: Map<string, number>,
  postpone: () => void,
): LeaderOperation<SetSummary> {
  const { store, clock, registry, log } = deps
  const key = runKey(members)
  const requestedAtMs = Math.max(...members.map(({ backup }) => backup.askedAtMs))
  return {
    key,
    subject: { kind: 'volume', id: members[0].id },
    async run(context) {
      let recorded: Promise<void> | undefined
      const record = (summaries: SetSummary): void => {
        recorded = context
          .write(tx => recordSnapshots(tx, members, summaries, clock.now()))
          .catch((error: unknown) =>
            log.debug('failed to record backup', { error: messageOf(error) }),
          )
      }
      try {
        const hooks = { onVerified: record, postpone }
        const parts = store.view(tx => nodeParts(tx, members))
        return await withDestinations(deps, parts, context, (linked, signal) =>
          runBackup(deps, members, linked, { ...context, signal }, hooks),
        )
      } catch (error) {
        throw store.view(tx => withNodeName(tx, members, error))
      } finally {
        // Wait for the record, because the next attempt must exempt that snapshot from retention.
        await recorded
      }
    },
    retryInMs(error) {
      if (!isTransient(error)) return undefined
      const sinceMs = interruptions.getOrInsertComputed(key, () => clock.monotonic())
      if (clock.now() < requestedAtMs + RETRY_TIMEOUT_MS) return RETRY_MS
      // Do not repeat a pause that timed out, or keep stopped tasks waiting for another attempt.
      const holdsTasks = store.view(tx =>
        members.some(each => storedRun(tx, each)?.backup.stoppedSinceMs),
      )
      if (holdsTasks || error.code === 'DeadlineExceeded') return undefined
      return clock.monotonic() < sinceMs + RECONNECT_MS ? RETRY_MS : undefined
    },
    store(tx, ended) {
      if (!isCurrent(tx, members)) return false
      for (const member of members) {
        const own = 'error' in ended ? ended : { result: summaryOf(ended.result, member.id) }
        updateRun(tx, member, backup => afterRun(backup, own, clock.now()))
      }
      return true
    },
    stored(ended) {
      const result = 'error' in ended ? 'failed' : 'made'
      for (const { id } of members) {
        incrementCounter(registry, 'skein_volume_backups_total', { result })
        if ('error' in ended)
          log.warn('failed to back up volume', { volume: id, error: ended.error.message })
      }
    },
  }
}

/** Makes verified snapshots available to a failover, even if the rest of the run is interrupted. */
function recordSnapshots(tx: Tx, members: SetMembers, summaries: SetSummary, nowMs: number): void {
  if (!isCurrent(tx, members)) return
  for (const member of members)
    updateRun(tx, member, backup => withSnapshot(backup, summaryOf(summaries, member.id), nowMs))
}

interface RunHooks {
  readonly onVerified: (summaries: SetSummary) => void
  readonly postpone: () => void
}

async function runBackup(
  deps: NodeLoopDeps,
  members: SetMembers,
  parts: readonly LinkedPart[],
  context: OperationContext,
  { onVerified, postpone }: RunHooks,
): Promise<SetSummary> {
  const { store, clock, random, log } = deps
  const [first] = members
  // Each attempt captures a different point in time, so snapshots from different attempts must not
  // share a set ID.
  const ownId = members.length > 1 ? newId(random) : first.backup.runId
  const isOfStack =
    isStackRun(first.backup) && !store.view(tx => mayLackRepository(tx, first, first.backup))
  const setId = isOfStack ? stackSetId(newId(random), members.length) : ownId
  const orderedAtMs = clock.now()
  const orders = store.view(tx => setOrders(tx, parts, { setId, atMs: orderedAtMs }))
  const stopping = members.filter(({ backup }) => backup.stop)
  const summaries = new Map<string, BackupRunSummary>()
  /** The nodes that have yet to read the volumes whose tasks are stopped. */
  const unread = new Set(stopping.flatMap(homeNodeIds))
  const ended = new AbortController()
  const holdAll = async (): Promise<void> => {
    // The group may have lost a member during the live pass.
    const endMs = clock.monotonic() + GROUP_WAIT_MS
    while (!ended.signal.aborted && !context.signal.aborted) {
      let isDone = false
      await context.write(tx => {
        isDone = hold(tx, stopping, unread.size === 0 ? 0 : clock.now())
      })
      if (isDone) return
      if (clock.monotonic() >= endMs) return postpone()
      await sleep(clock, GROUP_POLL_MS)
    }
  }
  await orderNodes(deps, orders, context.signal, (nodeId, report) => {
    const { volumes, destination } = parts.find(each => each.nodeId === nodeId) as LinkedPart
    const { snapshot, backupPhase, copiedBytes, pausedMs, torn, nextPauseAtMs } = report
    const member = volumes.find(each => nameOf('volume', each) === report.volume) ?? volumes[0]
    if (copiedBytes > 0)
      context.progress(tx => updateRun(tx, member, run => ({ ...run, readBytes: copiedBytes })))
    if (snapshot !== '') {
      const capture = { setId, capturedAtMs: orderedAtMs + report.capturedAfterMs, pausedMs }
      // A repository on another node has a new address on each run, so it is not recorded as a
      // known repository. Instead, the store tracks which nodes have backups.
      const own = destination.holderId === '' ? report : { ...report, knownRepositories: [] }
      summaries.set(member.id, {
        ...storableSummary(own),
        ...capture,
        holderId: destination.holderId,
        damage: report.damage,
        ...(torn && { torn }),
        ...(report.uncheckedCommand && { uncheckedCommand: true }),
        ...(nextPauseAtMs && { nextPauseAtMs }),
      })
      if (summaries.size === members.length) onVerified(summaries)
    }
    if (backupPhase === BackupPhase.BACKUP_LIVE) return
    if (backupPhase === BackupPhase.BACKUP_READ) unread.delete(nodeId)
    holdAll().catch((error: unknown) =>
      log.warn('failed to stop or restart tasks for backup', { error: messageOf(error) }),
    )
  }).finally(() => ended.abort())
  return new Map(members.map(({ id }) => [id, summaryOf(summaries, id)]))
}

function summaryOf(summaries: SetSummary, volumeId: string): BackupRunSummary {
  const summary = summaries.get(volumeId)
  if (!summary) throw new StatusError('Internal', 'the node did not report a snapshot')
  return summary
}

/**
 * Keeps the volume's tasks stopped until all data has been read. A `stoppedSinceMs` of 0 allows
 * them to start again. Returns false if a group cannot spare the tasks.
 */
function hold(tx: Tx, members: readonly SetMember[], stoppedSinceMs: number): boolean {
  const volumes = members.flatMap(member => storedRun(tx, member) ?? [])
  if (stoppedSinceMs !== 0 && stopForBackup(tx, volumes, stoppedSinceMs)) return false
  for (const member of members) updateRun(tx, member, backup => ({ ...backup, stoppedSinceMs }))
  return true
}

import pLimit from 'p-limit'
import { messageOf } from '../../../runtime/errors.ts'
import { RateLimit } from '../../../runtime/rate-limit.ts'
import { wasFenced } from '../../../services/data/fencing.ts'
import { isStandalone, isTerminal, observedState } from '../../../services/task/task.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import { nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import type { StoreChange } from '../../state/store/types.ts'
import { addFound, type FoundVolume, listEngineVolumes, unrecorded } from './discovery.ts'
import type { NodeLoopDeps } from './node-orders.ts'
import {
  changedContainerEntries,
  type ContainerEntryChange,
  writeContainerEntry,
} from './set-aside/containers.ts'
import { InventoryWait } from './inventory-wait.ts'
import { changedChecks, needsCheck, recordCheck, type SettingsCheck } from './driver-options.ts'
import { type Task, TaskState } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'

/**
 * How often each engine's volumes are listed. A volume that is created manually between listings is
 * discovered when a spec refers to it.
 */
const PERIOD_MS = 600_000
const RETRY_MS = 30_000
/** Maximum number of nodes to query concurrently. */
const MAX_CONCURRENT_QUERIES = 8
/** Keeps the listings from competing with many nodes that join or reconnect at the same time. */
const LISTING_RATE = { times: 20, windowMs: 2_000, keys: 1 }

/**
 * Lists the volumes in each node's engine when the node becomes ready and periodically after that,
 * and records any unknown volumes, those whose driver options are outdated, and set-aside
 * containers.
 * @param onListed receives the names of all of a node's volumes
 */
export function volumeInventory(
  deps: NodeLoopDeps,
  onListed?: (nodeId: string, volumes: readonly string[]) => void,
): LeaderLoop {
  const { store, clock, random, log } = deps
  /** The time at which each node's volumes will next be listed, in Unix milliseconds. */
  const due = new Map<string, number>()
  const listings = new RateLimit(clock, LISTING_RATE)
  const wait = new InventoryWait(deps)

  const notice = ({ kind, before, after }: StoreChange): boolean => {
    if (kind === 'task' && after && hasStarted(before, after))
      return store.view(tx => needsCheck(tx, after)) && due.delete(after.nodeId)
    if (kind === 'task' && before && mayBeSetAside(before, after)) return due.delete(before.nodeId)
    if (kind !== 'node') return false
    const [was, is] = [isEngineUp(before), isEngineUp(after)]
    if (was && !is) due.delete(before?.id ?? '')
    return !after || (is && !was) || after.lostChanges?.mayWrite === true
  }

  const work: WriteWork<FoundVolume, void> = {
    subject: ({ volume }) => ({ kind: 'volume', id: volume.Name }),
    change: (tx, each) => addFound(tx, each, random),
  }
  const checks: WriteWork<SettingsCheck, void> = {
    subject: ({ name }) => ({ kind: 'volume', id: name }),
    change: (tx, check) => recordCheck(tx, check, newId(random)),
  }
  const entries: WriteWork<ContainerEntryChange, void> = {
    subject: ({ name }) => ({ kind: 'volume', id: name }),
    change: (tx, each) => writeContainerEntry(tx, each, deps),
  }
  const inventoryNode = async (writer: LoopWriter, nodeId: string): Promise<void> => {
    if (listings.waitMs('') > 0) return
    listings.count('')
    due.set(nodeId, clock.now() + PERIOD_MS)
    try {
      const listed = await loop.untilStopped(listEngineVolumes(deps, nodeId))
      await writer.all(await loop.untilStopped(unrecorded(deps, listed)), work)
      await writer.all(
        store.view(tx => changedChecks(tx, nodeId, listed)),
        checks,
      )
      wait.listed(nodeId)
      onListed?.(
        nodeId,
        listed.map(({ volume }) => volume.Name),
      )
      await writer.all(await loop.untilStopped(changedContainerEntries(deps, nodeId)), entries)
    } catch (error) {
      if (loop.isStopped) return
      due.set(nodeId, clock.now() + RETRY_MS)
      log.debug('failed to list volumes on node', { nodeId, error: messageOf(error) })
    }
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const waitMs = listings.waitMs('')
    if (waitMs > 0) return clock.now() + Math.ceil(waitMs)
    const ready = store.view(nodesWithEngine)
    const pending = ready.filter(({ id }) => (due.get(id) ?? 0) <= clock.now())
    await pLimit(MAX_CONCURRENT_QUERIES).map(pending, ({ id }) => inventoryNode(writer, id))
    const next = ready.map(({ id }) => due.get(id) ?? clock.now())
    next.push(...(await wait.release(writer)))
    return next.length > 0 ? Math.min(...next) : undefined
  }

  const loop = new Reconciler(deps, {
    name: 'volumes',
    notice,
    reset() {
      due.clear()
      wait.reset()
    },
    pass,
    resyncMs: PERIOD_MS,
  })
  return loop
}

function hasStarted(before: Task | undefined, after: Task): boolean {
  return after.status?.state === TaskState.RUNNING && before?.status?.state !== TaskState.RUNNING
}

/** Whether a standalone container has just ended without a user having removed it. */
function mayBeSetAside(before: Task, after: Task | undefined): boolean {
  if (!after || !isStandalone(after) || isTerminal(observedState(before))) return false
  return wasFenced(after) || (isTerminal(observedState(after)) && !!after.storage?.keepsVolumes)
}

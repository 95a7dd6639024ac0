// Asks nodes to mark their data, and to check that marked data is still there. The result only
// holds back tasks that have not started. It never stops a running task.
import type { DataMark, HostPath, Volume } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { newId } from '../../../runtime/random.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { observedState } from '../../../services/task/task.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../controller/operations.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { NodeLoopDeps } from '../volumes/node-orders.ts'
import { queryMark } from './query.ts'
import { recordMark } from './record.ts'
import {
  type DataSite,
  dataSites,
  hasReachedData,
  lastUseMs,
  mountsData,
  siteKey,
  siteQuery,
  storedMark,
} from './sites.ts'
import { diskMark, isExactMark } from '../../../services/data/missing-data.ts'

const PERIOD_MS = 600_000
/** Interval between checks of missing data, so that tasks start soon after a disk is mounted. */
const MISSING_MS = 10_000
/** Interval for a written directory in a project, which a new checkout can replace at any time. */
const EXACT_MS = 25_000
const TIMEOUT_MS = 15_000
const RETRY_MS = 30_000

type Probe = LeaderOperation<[DataMark, string]>

export function dataMarker(deps: NodeLoopDeps): LeaderLoop {
  const { store, clock } = deps
  let probes: readonly Probe[] = []
  /** The monotonic time until which `probes` is current. */
  let validUntilMs = -Infinity

  const refresh = async (writer: LoopWriter): Promise<void> => {
    validUntilMs = clock.monotonic() + PERIOD_MS
    const sites = store.view(dataSites)
    probes = store.view(tx => [...sites.values()].flatMap(site => probeOf(deps, tx, site) ?? []))
    await writer.all(
      store.view(tx => obsoleteMarks(tx, sites)),
      {
        subject: ({ kind, id }) => ({ kind, id }),
        change: (tx, { kind, id }) => {
          const data = tx.get(kind, id)
          if (data) tx.update(kind, { ...data, marks: remainingMarks(tx, sites, kind, data) })
        },
      },
    )
  }

  return new OperationRunner(deps, {
    name: 'data-marks',
    resource: 'data_checks',
    notice(change) {
      if (!affectsSites(change)) return false
      validUntilMs = -Infinity
      return true
    },
    async plan(writer) {
      if (validUntilMs <= clock.monotonic()) await refresh(writer)
      return { operations: probes }
    },
    stopped() {
      validUntilMs = -Infinity
    },
  })
}

function probeOf(deps: NodeLoopDeps, tx: ReadTx, site: DataSite): Probe | undefined {
  const query = isEngineUp(tx.get('node', site.nodeId)) ? siteQuery(tx, site) : undefined
  if (!query) return undefined
  const periodMs = isExactMark(query.mark) ? EXACT_MS : PERIOD_MS
  return {
    // Changes whenever the site must be checked again immediately.
    key: JSON.stringify([siteKey(site), query, lastUseMs(site)]),
    subject: { kind: site.kind, id: site.name },
    everyMs: storedMark(tx, site)?.missing ? MISSING_MS : periodMs,
    run: async ({ signal }) => [
      await queryMark(deps, site.nodeId, query, TIMEOUT_MS, signal),
      newId(deps.random),
    ],
    retryInMs({ message: error }) {
      deps.log.debug('failed to check data', { source: query.source, node_id: site.nodeId, error })
      return RETRY_MS
    },
    store(writing, outcome) {
      if ('result' in outcome) recordMark(writing, site, query, ...outcome.result)
      return true
    },
  }
}

function obsoleteMarks(
  tx: ReadTx,
  sites: ReadonlyMap<string, DataSite>,
): readonly { kind: DataSite['kind']; id: string }[] {
  return (['volume', 'path'] as const).flatMap(kind =>
    tx
      .list(kind)
      .filter(data => !equal(data.marks, remainingMarks(tx, sites, kind, data)))
      .map(({ id }) => ({ kind, id })),
  )
}

/** Users may delete a path that nothing mounts, but a later deploy still requires its disk. */
function remainingMarks(
  tx: ReadTx,
  sites: ReadonlyMap<string, DataSite>,
  kind: DataSite['kind'],
  data: HostPath | Volume,
): readonly DataMark[] {
  const name = 'spec' in data ? nameOf(data) : data.id
  return data.marks.flatMap(stored => {
    const { nodeId } = stored
    if (sites.has(siteKey({ kind, name, nodeId }))) return stored
    const mark = kind === 'path' && tx.get('node', nodeId) ? diskMark(stored.mark) : ''
    return mark === '' ? [] : { nodeId, mark, missing: '' }
  })
}

function affectsSites({ kind, before, after }: StoreChange): boolean {
  if (kind === 'volume' || kind === 'path') return true
  if (kind === 'node') return !after || isEngineUp(before) !== isEngineUp(after)
  if (kind === 'service') {
    const [old = [], mounts] = [before, after].map(each => each?.spec?.task?.container?.mounts)
    return old.length > 0 && !equal(old, mounts)
  }
  if (kind !== 'task' || !before) return false
  const isUse = !after || (observedState(before) !== observedState(after) && hasReachedData(after))
  return isUse && mountsData(before)
}

// Asks nodes to mark their data, and to check that marked data is still there. The result only
// holds back tasks that have not started. It never stops a running task.
import type { DataMark, HostPath, Node, Volume } from '../../../proto/index.ts'
import { supports } from '../../../proto/log-format.ts'
import { equal } from '../../../runtime/equal.ts'
import { newId } from '../../../runtime/random.ts'
import { isEngineUp } from '../../../services/model/node.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { observedState } from '../../../services/model/task.ts'
import type { LeaderLoop } from '../../loops/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../loops/operations.ts'
import type { LoopWriter } from '../../loops/writer.ts'
import { mayWrite } from '../../state/store/log-format.ts'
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
  type SiteQuery,
  siteQuery,
  storedMark,
} from './sites.ts'
import { diskMark, isExactMark } from '../../../services/model/missing-data.ts'

const PERIOD_MS = 600_000
/** Interval between checks of missing data, so that tasks start soon after a disk is mounted. */
const MISSING_MS = 10_000
/** Interval for a written directory in a project, which a new checkout can replace at any time. */
const EXACT_MS = 25_000
const TIMEOUT_MS = 15_000
const RETRY_MS = 30_000

interface Check {
  readonly site: DataSite
  readonly query: SiteQuery
  /** Changes whenever the site must be checked again immediately. */
  readonly key: string
  readonly intervalMs: number
}

export function dataMarker(deps: NodeLoopDeps): LeaderLoop {
  const { store, clock, random } = deps
  let checks: readonly Check[] = []
  /** The monotonic time until which `checks` is current. */
  let validUntilMs = -Infinity
  /** The monotonic time of each check's last result, by key. */
  const checkedAtMs = new Map<string, number>()

  const operationOf = ({ site, query, key }: Check): LeaderOperation<[DataMark, string]> => ({
    key,
    subject: { kind: site.kind, id: site.name },
    run: async ({ signal }) => [
      await queryMark(deps, site.nodeId, query, TIMEOUT_MS, signal),
      newId(random),
    ],
    retryInMs({ message: error }) {
      deps.log.debug('failed to check data', { source: query.source, node_id: site.nodeId, error })
      return RETRY_MS
    },
    store(tx, outcome) {
      if (!('result' in outcome)) return true
      const [found, id] = outcome.result
      recordMark(tx, site, query, found, id)
      return true
    },
    stored: () => void checkedAtMs.set(key, clock.monotonic()),
  })

  const refresh = async (writer: LoopWriter): Promise<void> => {
    validUntilMs = clock.monotonic() + PERIOD_MS
    const sites = store.view(dataSites)
    checks = store.view(tx => [...sites.values()].flatMap(site => checkOf(tx, site) ?? []))
    const keys = new Set(checks.map(({ key }) => key))
    for (const key of checkedAtMs.keys()) if (!keys.has(key)) checkedAtMs.delete(key)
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
      if (!store.view(tx => mayWrite(tx, 'dataMarks'))) return { operations: [] }
      if (validUntilMs <= clock.monotonic()) await refresh(writer)
      const nowMs = clock.monotonic()
      const waitMs = ({ key, intervalMs }: Check): number =>
        (checkedAtMs.get(key) ?? -Infinity) + intervalMs - nowMs
      const nextMs = checks.map(waitMs).reduce((a, b) => (b > 0 ? Math.min(a, b) : a), Infinity)
      const operations = checks.filter(check => waitMs(check) <= 0).map(operationOf)
      return { operations, dueMs: clock.now() + Math.ceil(nextMs) }
    },
    stopped() {
      validUntilMs = -Infinity
      checkedAtMs.clear()
    },
  })
}

function checkOf(tx: ReadTx, site: DataSite): Check | undefined {
  const query = canCheck(tx.get('node', site.nodeId)) ? siteQuery(tx, site) : undefined
  if (!query) return undefined
  const key = JSON.stringify([siteKey(site), query, lastUseMs(site)])
  const periodMs = isExactMark(query.mark) ? EXACT_MS : PERIOD_MS
  return { site, query, key, intervalMs: storedMark(tx, site)?.missing ? MISSING_MS : periodMs }
}

function canCheck(node: Node | undefined): boolean {
  return isEngineUp(node) && supports(node?.description, 'dataMarks')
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
  if (kind === 'cluster') return before?.logFormat !== after?.logFormat
  if (kind === 'node') return !after || canCheck(before) !== canCheck(after)
  if (kind === 'service') {
    const [old = [], mounts] = [before, after].map(each => each?.spec?.task?.container?.mounts)
    return old.length > 0 && !equal(old, mounts)
  }
  if (kind !== 'task' || !before) return false
  const isUse = !after || (observedState(before) !== observedState(after) && hasReachedData(after))
  return isUse && mountsData(before)
}

import type { Volume } from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { StoreChange, ReadTx } from '../../state/store/types.ts'
import { homeNodeIds, isOutOfService } from '../../data/volumes/restore/state.ts'
import { hasOnlyStoppedUsers } from '../../data/volumes/backup/stopped-users.ts'
import { volumeUses } from '../../data/volumes/users.ts'
import { beginFailover, type FailoverPlan, planFailover } from './begin.ts'
import { hasLeases, type LeasedData, leasedVolumes, withLeases } from './leases.ts'

/**
 * How often to recheck blocking conditions that the loop does not watch, such as insufficient
 * capacity.
 */
const RECHECK_MS = 10_000

/** Assigns volume leases to nodes, and starts failovers that are due. */
export function volumeFailovers(deps: LoopDeps): LeaderLoop {
  const { store, clock, random, registry, log } = deps
  /**
   * Whether the last iteration of the loop found a volume with a failover policy. If not, node
   * changes are ignored.
   */
  let isActive = false

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'node') return isActive
    if (change.kind !== 'volume') return false
    if (change.before && change.after) count(change.before, change.after)
    return Boolean(change.before?.failover ?? change.after?.failover)
  }

  const count = (before: Volume, { lastMove, lastFailover }: Volume): void => {
    if (!lastMove || lastMove.id === before.lastMove?.id) return
    if (lastMove.id !== lastFailover?.moveId) return
    const result = lastMove.error === '' ? 'completed' : 'failed'
    incrementCounter(registry, 'skein_volume_failovers_total', { result })
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const volumes = store.view(tx =>
      tx
        .list('volume')
        .filter(volume => volume.failover !== null || volume.failoverObstacle !== ''),
    )
    isActive = volumes.length > 0
    // Initialize the counter to 0, because an alert on its increase would otherwise miss the first
    // failover.
    if (isActive)
      incrementCounter(registry, 'skein_volume_failovers_total', { result: 'completed' }, 0)
    await assignLeases(writer, leasedVolumes(volumes))
    let dueMs = Infinity
    for (const { id } of volumes) dueMs = Math.min(dueMs, await check(writer, id))
    return dueMs === Infinity ? undefined : dueMs
  }

  const assignLeases = async (
    writer: LoopWriter,
    leased: ReadonlyMap<string, readonly LeasedData[]>,
  ): Promise<void> => {
    const outdated = store.view(tx =>
      tx.list('node').filter(node => !hasLeases(node, leased.get(node.id) ?? [])),
    )
    for (const { id } of outdated)
      await writer.one({ kind: 'node', id }, tx => {
        const node = tx.get('node', id)
        const wanted = leasedVolumes(tx.list('volume')).get(id) ?? []
        const next = node && withLeases(node, wanted, () => newId(random))
        if (next) tx.update('node', next)
      })
  }

  /** @returns the time at which to check the volume again */
  const check = async (writer: LoopWriter, id: string): Promise<number> => {
    const options = { mode: 'automatic', nowMs: clock.now() } as const
    const { volume, plan } = store.view(tx => planned(tx, id, options.nowMs))
    if (volume && (plan.do === 'restore' || obstacleOf(volume, plan) !== volume.failoverObstacle)) {
      const begun = await writer.one({ kind: 'volume', id }, tx => {
        const { volume, plan } = planned(tx, id, options.nowMs)
        if (plan.do === 'restore') return beginFailover(tx, plan, { ...options, id: newId(random) })
        if (volume) tx.update('volume', { ...volume, failoverObstacle: obstacleOf(volume, plan) })
        return []
      })
      for (const each of begun ?? [])
        log.warn('failing over volume', {
          volume: nameOf('volume', each),
          node: each.move?.toNodeId,
        })
    }
    if (plan.do === 'restore') return Infinity
    return plan.dueMs ?? (plan.do === 'block' ? options.nowMs + RECHECK_MS : Infinity)
  }

  return new Reconciler(deps, { name: 'volume-failovers', notice, pass })
}

function planned(
  tx: ReadTx,
  id: string,
  nowMs: number,
): { readonly volume: Volume | undefined; readonly plan: FailoverPlan } {
  const volume = tx.get('volume', id)
  const isHomeLost =
    volume && homeNodeIds(volume).some(nodeId => isOutOfService(tx.get('node', nodeId)))
  if (!volume?.failover || !isHomeLost) return { volume, plan: { do: 'wait' } }
  // If the volume is unused or its stack is stopped, no task is waiting for it, so a failover would
  // lose its latest writes for no benefit.
  if (!volumeUses(tx).has(nameOf('volume', volume)) || hasOnlyStoppedUsers(tx, volume))
    return { volume, plan: { do: 'wait', dueMs: nowMs + RECHECK_MS } }
  return { volume, plan: planFailover(tx, volume, { mode: 'automatic', nowMs }) }
}

function obstacleOf(volume: Volume, plan: FailoverPlan): string {
  if (plan.do !== 'block') return ''
  const remedy = `; to fail over anyway, run: skein volume failover ${nameOf('volume', volume)} --force`
  return `${plan.obstacle}${plan.isForcible ? remedy : ''}`
}

import type { FailoverPolicy, Volume } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { userOf } from '../../access/principal.ts'
import { beginFailover, planFailover } from '../../relocation/failover/begin.ts'
import {
  withPolicyDefaults,
  failoverWarnings,
  requireWorkingFailover,
} from '../../relocation/failover/policy.ts'
import { destinationWarnings } from '../../relocation/failover/readiness.ts'
import { nameOf } from '../../state/store/kinds.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'
import type { ControlDeps } from '../deps.ts'
import { authorizeTarget } from '../../data/volumes/backup/access.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { backupsOf } from '../../../services/backup/destinations.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { failoverBackup } from '../../relocation/failover/backups.ts'

/** @throws StatusError in the same cases as requireWorkingFailover() */
export function setVolumeFailover(
  deps: ControlDeps,
  { id, policy }: { readonly id: string; readonly policy: FailoverPolicy | null },
  caller: Caller,
): Promise<{ volume: Volume; warnings: readonly string[] }> {
  return deps.store.update(tx => {
    const before = tx.resolve('volume', id)
    if (policy)
      for (const { repository } of backupsOf(before))
        authorizeTarget(userOf(tx, caller, deps.clock.now()), repository)
    const volume = {
      ...before,
      failover: policy && withPolicyDefaults(policy, failoverBackup(tx, before)),
    }
    requireWorkingFailover(tx, volume)
    tx.update('volume', volume)
    const stranded = destinationWarnings(tx, [volume], deps.clock.now())
    return { volume, warnings: [...failoverWarnings(tx, volume), ...stranded] }
  })
}

/**
 * Starts the failover of a volume and of the other volumes that tasks mount with it. The failover
 * restores only backups that the store has recorded for these volumes, so the caller needs no
 * permission on the repository.
 * @throws StatusError FailedPrecondition with the reason if the volume cannot fail over
 */
export function failoverVolume(
  deps: ControlDeps,
  request: { readonly id: string; readonly toNode: string; readonly force: boolean },
): Promise<{ volume: Volume }> {
  const id = newId(deps.random)
  return deps.store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const toNodeId = request.toNode === '' ? undefined : tx.resolve('node', request.toNode).id
    const { move, lastFailover } = volume
    const isBegun = move && move.id === lastFailover?.moveId
    if (isBegun && (toNodeId ?? move.toNodeId) === move.toNodeId) return { volume }
    const mode = request.force ? 'forced' : 'manual'
    const options = { id, mode, toNodeId, nowMs: deps.clock.now() } as const
    const plan = planFailover(tx, volume, options)
    if (plan.do === 'restore') return { volume: beginFailover(tx, plan, options)[0] ?? volume }
    const name = nameOf('volume', volume)
    const remedy = plan.do === 'block' && plan.isForcible ? '; use --force to fail over anyway' : ''
    const why = plan.do === 'block' ? plan.obstacle : whyNotLost(tx, volume, name)
    throw failedPrecondition(`volume ${name} cannot fail over: ${why}${remedy}`)
  })
}

function whyNotLost(tx: ReadTx, volume: Volume, name: string): string {
  if (volume.move) return 'it is being moved or restored'
  if (homeNodeIds(volume).length === 0) return 'it has no data yet'
  if (!homeNodeIds(volume).every(id => isEngineUp(tx.get('node', id))))
    return 'its node is not down yet; try again when the node has reconnected or is marked down'
  return `its node is not down; to move it without losing data: skein volume move ${name} --to NODE`
}

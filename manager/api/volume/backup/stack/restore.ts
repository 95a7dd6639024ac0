// Begins one restore of all volumes of a stack's backup set, on whichever nodes they are now.
import type {
  RestoreStackRequest,
  RestoreStackResponse,
  Volume,
} from '../../../../../proto/index.ts'
import type { Caller } from '../../../../../proto/service.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../../../../proto/timeouts.ts'
import { newId } from '../../../../../runtime/random.ts'
import { redact } from '../../../../../services/kinds/redact.ts'
import { inconsistencyText } from '../../../../../services/model/inconsistent-backup.ts'
import { isLostNode } from '../../../../../services/model/node.ts'
import { userOf } from '../../../../access/principal.ts'
import { needsForce } from '../../../../data/risks.ts'
import { beginRestore, type RestorePlan } from '../../../../data/volumes/restore/begin.ts'
import { homeNodeId } from '../../../../data/volumes/restore/state.ts'
import type { ReadTx, Tx } from '../../../../state/store/types.ts'
import { restoreSettingsWarnings } from '../../../../data/volumes/used-with.ts'
import { backedUpData } from '../../../../workloads/stack/backup/data.ts'
import { setAsideObstacle } from '../../../../workloads/stack/undo/begin.ts'
import type { ControlDeps } from '../../../deps.ts'
import { checkedPlanToken } from '../../../../../services/model/plan-token.ts'
import { failedPrecondition } from '../../../sequence.ts'
import { inDryRun } from '../../../stack/dry-run.ts'
import { dataFacts, stackVersion } from '../../../stack/plan-facts.ts'
import { authorizeRestore } from '../access.ts'
import { wrongOwners } from '../check-selected.ts'
import { restoredData } from '../choose-data.ts'
import { checkContainers } from '../restore.ts'
import { otherNode, requireCapable, requireStopped } from '../restore-in-place.ts'
import { chooseSet } from './choose.ts'
import { listStack, requireStack, type SourcedBackup } from './list.ts'
import { describeRestore } from './plan.ts'
import { checkSpace } from '../../space.ts'

/** @throws StatusError NotFound, or FailedPrecondition if the restore is unsafe or cannot succeed */
export async function restoreStack(
  deps: ControlDeps,
  request: RestoreStackRequest,
  caller: Caller,
): Promise<RestoreStackResponse> {
  const { name, force, discard = false } = request
  const deadlineMs = deps.clock.monotonic() + REPOSITORY_TIMEOUT_MS
  const listing = await listStack(deps, request, caller)
  const set = chooseSet(request, listing)
  const backups = new Map<string, SourcedBackup>()
  const notes = [...listing.warnings, ...(set.torn ? [inconsistencyText(set, listing.sets)] : [])]
  for (const member of listing.members) {
    const backup = member.backups.find(({ setId }) => setId === set.id)
    if (!backup) continue
    backups.set(member.volume.id, backup)
    notes.push(...(await checkContainers(deps, member.volume, force)))
  }
  const [id, nowMs] = [newId(deps.random), deps.clock.now()]
  const begin = (tx: Tx): RestoreStackResponse => {
    const stack = requireStack(tx, name)
    const version = stackVersion(tx, name)
    const obstacle = discard ? '' : setAsideObstacle(stack)
    if (obstacle !== '') throw failedPrecondition(`cannot restore stack ${name}: ${obstacle}`)
    const members = storedVolumes(tx, name, new Set(backups.keys()))
    const nodeIds = destinations(tx, members, request, nowMs)
    const user = userOf(tx, caller, nowMs)
    const planOf = (volume: Volume): Partial<RestorePlan> => {
      const backup = backups.get(volume.id) as SourcedBackup
      const { id: snapshot, holderId, source } = backup
      authorizeRestore(tx, user, volume, source.repository)
      const data = restoredData({ snapshot }, snapshot, [backup], id)
      const snapshots = new Map([[volume.id, { snapshot, holderId, ...data }]])
      return { toNodeId: nodeIds.get(homeNodeId(volume)) ?? '', source, origin: source, snapshots }
    }
    // A group has nothing to spare, because all of its members go back to one instant.
    const plan = { id, nowMs, toNodeId: '', ignoresGroup: true, stack: name, discard }
    const begun = beginRestore(tx, members, { ...plan, reason: `backup of stack ${name}` }, planOf)
    const owners = begun.flatMap(each => wrongOwners(tx, each, backups.get(each.id), {}))
    const all = owners.map(({ text }) => text)
    if (all.length > 0 && !force)
      throw needsForce(
        all.join('\n'),
        `skein stack restore --force --snapshot ${set.id.slice(0, 8)} ${name}`,
      )
    const mayView = (other: string): boolean => deps.permits?.('view', other) ?? true
    const changes = begun.flatMap(each =>
      restoreSettingsWarnings(tx, each, backups.get(each.id)?.revision, mayView),
    )
    const described = describeRestore(tx, stack, members, {
      takenAtMs: set.atMs,
      setAsideId: discard ? '' : id,
    })
    const lost = [...nodeIds].filter(([from, to]) => from !== to).map(([from]) => from)
    const facts = [version, set.id, discard, dataFacts(described.plan), lost.toSorted()]
    return {
      ...described,
      planToken: checkedPlanToken(request, `stack ${name}`, facts),
      volumes: begun,
      backup: set,
      warnings: [...new Set([...notes, ...all, ...changes])],
    }
  }
  const response = await (request.dryRun ? inDryRun(deps.store, begin) : deps.store.update(begin))
  const leftMs = Math.max(0, deadlineMs - deps.clock.monotonic())
  const space = request.dryRun ? await checkSpace(deps, response.volumes, leftMs) : []
  return {
    ...response,
    volumes: response.volumes.map(each => redact('volume', each)),
    warnings: [...response.warnings, ...space],
  }
}

/** Returns the volumes with these IDs. Anonymous ones get an object if they have none. */
function storedVolumes(tx: Tx, stack: string, ids: ReadonlySet<string>): readonly Volume[] {
  const volumes = backedUpData(tx, requireStack(tx, stack))
    .volumes.map(({ volume }) => volume)
    .filter(({ id }) => ids.has(id))
  if (volumes.length < ids.size)
    throw failedPrecondition(
      `the volumes of stack ${stack} have just changed; run the command again`,
    )
  for (const volume of volumes) if (!volume.meta) tx.create('volume', volume)
  return volumes.map(volume => tx.get('volume', volume.id) ?? volume)
}

/** Returns the node to restore on for each node that has data. A lost node's volumes stay together. */
function destinations(
  tx: ReadTx,
  volumes: readonly Volume[],
  { node, force }: RestoreStackRequest,
  nowMs: number,
): ReadonlyMap<string, string> {
  const requested = node === '' ? undefined : tx.resolve('node', node)
  return new Map(
    [...Map.groupBy(volumes, homeNodeId)].map(([homeId, local]) => {
      const home = tx.get('node', homeId)
      if (!isLostNode(home)) return [homeId, requireCapable(home)]
      if (home && !force) requireStopped(tx, home, local)
      return [homeId, otherNode(tx, local, { homeId, requested, nowMs })]
    }),
  )
}

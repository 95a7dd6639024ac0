// Begins one restore of all volumes of a stack, on whichever nodes they are now, from a backup set
// of that stack or of another one.
import type {
  RestoreStackRequest,
  RestoreStackResponse,
  Volume,
} from '../../../../../proto/index.ts'
import type { Caller } from '../../../../../proto/service.ts'
import { REPOSITORY_TIMEOUT_MS } from '../../../../../proto/timeouts.ts'
import { failedPrecondition, StatusError } from '../../../../../runtime/errors.ts'
import { newId } from '../../../../../runtime/random.ts'
import { redact } from '../../../../../services/kinds/redact.ts'
import { inconsistencyText } from '../../../../../services/backup/inconsistent.ts'
import { isLostNode } from '../../../../../services/node/node.ts'
import { stackRestoreCommand } from '../../../../../services/backup/restore-command.ts'
import { type Principal, userOf } from '../../../../access/principal.ts'
import { requirePermission } from '../../../../access/require.ts'
import { needsForce } from '../../../../data/risks.ts'
import { beginRestore, type RestorePlan } from '../../../../data/volumes/restore/begin.ts'
import { homeNodeId } from '../../../../data/volumes/restore/state.ts'
import type { ReadTx, Tx } from '../../../../state/store/types.ts'
import { restoreSettingsWarnings } from '../../../../data/volumes/used-with.ts'
import { copyWarnings } from '../../../../relocation/restore/copy.ts'
import { requireSeparateData } from '../../../../workloads/stack/backup/separate-data.ts'
import { setAsideObstacle } from '../../../../workloads/stack/undo/begin.ts'
import type { ControlDeps } from '../../../deps.ts'
import { checkedPlanToken } from '../../../../../services/stack/plan-token.ts'
import { inDryRun } from '../../../stack/dry-run.ts'
import { dataFacts, stackVersion } from '../../../stack/plan-facts.ts'
import { authorizeRestore } from '../../../../data/volumes/backup/access.ts'
import { wrongOwners } from '../../../../data/volumes/restore/select/check.ts'
import { restoredData } from '../../../../data/volumes/restore/select/data.ts'
import { checkContainers } from '../restore.ts'
import {
  otherNode,
  requireCapable,
  requireStopped,
} from '../../../../relocation/restore/in-place.ts'
import { waitingWarnings } from '../../../../relocation/restore/waiting.ts'
import { chooseSet } from './choose.ts'
import { listStack, requireStack } from './list.ts'
import { restoreTargets, type StackRestoreTarget } from './targets.ts'
import { describeRestore } from '../../../../workloads/stack/backup/restore-plan.ts'
import { checkSpace } from '../../space.ts'

/** @throws StatusError NotFound, or FailedPrecondition if the restore is unsafe or cannot succeed */
export async function restoreStack(
  deps: ControlDeps,
  request: RestoreStackRequest,
  caller: Caller,
): Promise<RestoreStackResponse> {
  const { name, force, discard = false } = request
  const source = request.source || name
  const deadlineMs = deps.clock.monotonic() + REPOSITORY_TIMEOUT_MS
  deps.store.view(tx => checkSource(tx, request, userOf(tx, caller, deps.clock.now())))
  const listing = await listStack(deps, { ...request, name: source }, caller)
  const set = chooseSet(request, listing)
  const notes = [...listing.warnings, ...(set.torn ? [inconsistencyText(set, listing.sets)] : [])]
  for (const { volume } of deps.store.view(tx => restoreTargets(tx, request, listing, set)).targets)
    notes.push(...(await checkContainers(deps, volume, force)))
  const [id, nowMs] = [newId(deps.random), deps.clock.now()]
  const begin = (tx: Tx): RestoreStackResponse => {
    const stack = requireStack(tx, name)
    const version = stackVersion(tx, name)
    const obstacle = discard ? '' : setAsideObstacle(stack)
    if (obstacle !== '') throw failedPrecondition(`cannot restore stack ${name}: ${obstacle}`)
    const user = userOf(tx, caller, nowMs)
    checkSource(tx, request, user)
    const { targets, mapping, warnings } = restoreTargets(tx, request, listing, set)
    const targetOf = (volume: Volume): StackRestoreTarget =>
      targets.find(each => each.volume.id === volume.id) as StackRestoreTarget
    const members = targets.map(({ volume }) => storedVolume(tx, volume))
    const nodeIds = destinations(tx, members, request, nowMs)
    const planOf = (volume: Volume): Partial<RestorePlan> => ({
      ...authorizedBackup(tx, user, { ...targetOf(volume), volume }, id),
      toNodeId: nodeIds.get(homeNodeId(volume)) ?? '',
    })
    // A group has nothing to spare, because all of its members go back to one instant.
    const plan = { id, nowMs, toNodeId: '', ignoresGroup: true, stack: name, discard }
    const reason = `backup of stack ${source}`
    const begun = beginRestore(tx, members, { ...plan, reason }, planOf)
    const owners = begun.flatMap(each => {
      const { backup, original } = targetOf(each)
      return wrongOwners(tx, each, backup, { source: original }).map(({ text }) => text)
    })
    if (owners.length > 0 && !force)
      throw needsForce(owners.join('\n'), stackRestoreCommand({ ...request, force: true }, set.id))
    const mayView = (other: string): boolean => deps.permits?.('view', other) ?? true
    const changes = begun.flatMap(each => [
      ...restoreSettingsWarnings(tx, each, targetOf(each).backup.revision, mayView),
      ...copyWarnings(tx, targetOf(each).original, each, () => 'use --from another destination'),
    ])
    const waiting = waitingWarnings(tx, members)
    const times = { takenAtMs: set.atMs, setAsideId: discard ? '' : id }
    const described = describeRestore(tx, stack, members, times, mapping !== undefined)
    const lost = [...nodeIds].filter(([from, to]) => from !== to).map(([from]) => from)
    const facts = [version, set.id, discard, dataFacts(described.plan), lost.toSorted()]
    const pairs = Object.entries(mapping?.origins ?? {}).map(pair => pair.join(' '))
    return {
      ...described,
      ...(mapping && { mapping }),
      planToken: checkedPlanToken(request, `stack ${name}`, [...facts, ...pairs.toSorted()]),
      volumes: begun,
      backup: set,
      warnings: [...new Set([...notes, ...warnings, ...owners, ...changes, ...waiting])],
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

/** A restore from another stack's backup requires the `deploy` permission on both stacks. */
function checkSource(
  tx: ReadTx,
  { name, source }: RestoreStackRequest,
  user: Principal | undefined,
): void {
  if (!source) return
  if (source === name)
    throw new StatusError('InvalidArgument', `stack ${name} cannot be copied into itself`)
  for (const stack of [source, name]) {
    if (user) requirePermission(user, 'deploy', stack, `stack ${stack}`)
    requireStack(tx, stack)
  }
  requireSeparateData(tx, source, name)
}

/** An anonymous volume gets an object if it has none. */
function storedVolume(tx: Tx, volume: Volume): Volume {
  if (!volume.meta) tx.create('volume', volume)
  return tx.get('volume', volume.id) ?? volume
}

function authorizedBackup(
  tx: ReadTx,
  user: Principal | undefined,
  { volume, backup, original }: StackRestoreTarget,
  newDataId: string,
): Pick<RestorePlan, 'source' | 'origin' | 'snapshots'> {
  const { id: snapshot, holderId, source } = backup
  authorizeRestore(tx, user, volume, source.repository)
  if (original) authorizeRestore(tx, user, original, source.repository)
  // See copyRequest() for the identity of another volume's data.
  const data = original
    ? { dataId: original.id }
    : restoredData({ snapshot }, snapshot, [backup], newDataId)
  const snapshots = new Map([[volume.id, { snapshot, holderId, ...data }]])
  return { source, origin: source, snapshots }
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

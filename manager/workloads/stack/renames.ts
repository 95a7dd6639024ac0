// The step of a deploy that passes what the undeclared services hold to the declared ones.
// @see docs/design/handover.md#renamed-services
import { make } from '../../../proto/codec.ts'
import { type Service, v1 } from '../../../proto/index.ts'
import { ErrorCollector } from '../../../runtime/error-collector.ts'
import { isJob } from '../../../services/model/service.ts'
import { inheritedHostnames } from '../../allocator/hostnames.ts'
import { mayWrite } from '../../state/store/log-format.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { isRenamed, isServer } from './data-checks.ts'
import type { DeclaredStack } from './declared.ts'
import { checkCopies, handoverObstacle, requireStopped, standInFor } from './rename-checks.ts'
import { removeRetired } from './retiring.ts'
import { linkSuccessors, similarity } from './takeover.ts'
import type { ServicesBefore } from './pipeline/comparison.ts'
import { keepGroups } from './kept-groups.ts'
import type { MemberGroup } from '../../../services/model/group.ts'

/**
 * Call this once the declared services have been written to `tx`.
 * @param stored all services of the stack before the deploy
 * @param groups the stack's groups before the deploy
 * @returns the pruned services that keep serving for now. The others are deleted.
 * @throws StatusError FailedPrecondition if a rename is not safe
 */
export function deployRenames(
  tx: Tx,
  { name, nowMs, isRollback }: DeclaredStack,
  stored: readonly Service[],
  declared: ServicesBefore,
  groups: readonly MemberGroup[],
): readonly Service[] {
  // The first service in a chain of renames goes first, so that its names are passed on.
  const undeclared = stored
    .filter(({ id, spec }) => !declared.has(id) && spec && !isJob(spec))
    .sort((a, b) => a.predecessors.length - b.predecessors.length)
  const pruned = undeclared.filter(({ id }) => {
    const current = tx.get('service', id)
    return !current || current.retiring
  })
  for (const [old, next] of renamedWithData(tx, undeclared, declared)) {
    if (!isRollback) checkCopies(tx, old, next)
    const hostnames = mayWrite(tx, 'keptVolumes') ? inheritedHostnames(tx, old, next) : []
    if (hostnames.length > 0)
      tx.update('service', { ...next, identities: { hostnames, addresses: [] } })
  }
  const errors = new ErrorCollector()
  for (const old of pruned.filter(isServer)) {
    const obstacle = handoverObstacle(tx, old, stored, declared)
    linkSuccessors(tx, old, declared, nowMs)
    const current = tx.get('service', old.id)
    if (obstacle === undefined || !current) continue
    if (!isRollback) errors.run(() => requireStopped(tx, name, old, obstacle))
    const retirement = make(v1.Retirement, { ...current.retirement, lacksHandover: true })
    tx.update('service', { ...current, retirement })
    // A member without data has no successor yet, and its group has to know which service to await.
    const isMember = groups.some(({ services }) => services.some(({ id }) => id === old.id))
    const next = isMember ? standInFor(tx, old, declared) : undefined
    if (next) tx.update('service', { ...next, predecessors: [{ serviceId: old.id, aliases: [] }] })
  }
  errors.throwAny()
  keepGroups(tx, groups, stored)
  const ids = pruned.map(({ id }) => id)
  removeRetired(tx, ids, nowMs)
  return ids.flatMap(id => tx.get('service', id) ?? [])
}

/** Maps old services to new ones, one to one, because two services must not share a host name. */
function renamedWithData(
  tx: ReadTx,
  undeclared: readonly Service[],
  declared: ServicesBefore,
): ReadonlyMap<Service, Service> {
  const added = [...declared]
    .flatMap(([id, before]) => (before ? [] : (tx.get('service', id) ?? [])))
    .filter(({ spec }) => spec && !isJob(spec))
  const pairs = undeclared
    .flatMap(old => added.filter(next => isRenamed(old, next)).map(next => [old, next] as const))
    .sort((a, b) => similarity(...b) - similarity(...a))
  const unpaired = new Set(added)
  const renamed = new Map<Service, Service>()
  for (const [old, next] of pairs) {
    // A service that is still retiring has passed on its names in an earlier deploy.
    if (!old.retiring && !renamed.has(old) && unpaired.delete(next)) renamed.set(old, next)
  }
  return renamed
}

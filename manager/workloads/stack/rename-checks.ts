// Rejects the renames that have no safe handover.
// @see docs/design/handover.md#rejected-renames
import type { Service } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { namesText } from '../../../services/format/counted.ts'
import { groupOf, groupsOf } from '../../../services/model/group.ts'
import { isWorkingMember } from '../../../services/model/group-members.ts'
import { groupSettings, NO_GROUP } from '../../../services/model/group-settings.ts'
import { joinedService } from '../../../services/model/joined.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isJob } from '../../../services/model/service.ts'
import { declaredAddresses } from '../../allocator/held-addresses.ts'
import { serviceVolumes } from '../../data/volumes/mounted.ts'
import { storedMembers } from '../../gate/group.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { hasSameRepository, isServer } from './data-checks.ts'
import { hasServingTask, rivalsOf, type ServicesBefore, successorsOf } from './takeover.ts'

/**
 * Returns why a pruned service cannot keep running while its replacement is prepared, if it cannot.
 * @param stored all services of the stack before the deploy
 */
export function handoverObstacle(
  tx: ReadTx,
  old: Service,
  stored: readonly Service[],
  declared: ServicesBefore,
): string | undefined {
  const rivals = rivalsOf(tx, old, declared).map(({ id }) => id)
  const target = targetOf(effectiveService(old))
  const isTargetGone = stored.some(each => nameOf(each) === target && !declared.has(each.id))
  for (const [id, before] of declared) {
    const next = tx.get('service', id)
    if (!next?.spec) continue
    const [name, joined, isRival] = [nameOf(next), targetOf(next), rivals.includes(id)]
    if (sharesAddress(old, next)) return `${name} needs its static IP address`
    if (joined && before && targetOf(before) === nameOf(old) && joined !== nameOf(old))
      return `${name} joins its namespaces`
    const isSimilar = hasSameRepository(old, next) || Boolean(old.spec?.routes.length)
    const takesItsPlace = isTargetGone || (joined === target && isSimilar)
    if (target && (isRival || (joined && !before && takesItsPlace)))
      return `it joins another service's namespaces`
    if (!isRival || (!before && isServer(next))) continue
    const kind = isJob(next.spec) ? 'is a job' : 'has no replicas'
    return `${name} ${before ? 'already exists' : kind} and needs its data or host port`
  }
  return undefined
}

function targetOf({ spec }: Service): string | undefined {
  return joinedService(spec?.task?.container)
}

function sharesAddress(old: Service, next: Service): boolean {
  const specs = [old.spec, old.workingSpec, effectiveService(old).spec]
  return (next.spec?.task?.networks ?? []).some(({ target }) => {
    const held = new Set(specs.flatMap(spec => declaredAddresses({ ...old, spec }, target)))
    return declaredAddresses(next, target).some(address => address !== '' && held.has(address))
  })
}

/** The message does not suggest `service rm`, which would discard the host names of the slots. */
export function requireStopped(tx: ReadTx, stack: string, old: Service, obstacle: string): void {
  if (!hasServingTask(tx, old)) return
  const canScale = old.spec?.mode === 'replicated' && !old.spec.autoscale && !old.retiring
  const command = canScale
    ? `service scale ${shellQuote(nameOf(old))}=0`
    : `stack stop ${shellQuote(stack)}`
  throw objectError(
    'FailedPrecondition',
    `service ${nameOf(old)}`,
    `would stop before its replacement is prepared, because ${obstacle}. Keep its name in the file or, to accept the downtime, deploy again after running: skein ${command}`,
  )
}

/** The slots of the new service would each use any of the copies, possibly the same one. */
export function checkCopies(tx: ReadTx, old: Service, next: Service): void {
  if (next.spec?.mode !== 'replicated') return
  for (const name of serviceVolumes(next.spec)) {
    const copies = tx.byName('volume', name)[0]?.copies ?? []
    const own = copies.filter(({ owner }) => owner.replace(/\.\d+$/, '') === nameOf(old))
    if (new Set(own.map(({ nodeId }) => nodeId)).size > 1)
      throw objectError(
        'FailedPrecondition',
        `service ${nameOf(old)}`,
        `cannot be renamed to ${nameOf(next)}, because each replica has its own copy of volume ${name}. Keep its name in the file and add a network alias or, if any replica may use any copy, deploy again after running: skein service rm ${shellQuote(nameOf(old))}`,
      )
  }
}

/** Call this once the successors are linked. Unfinished renames of earlier deploys count too. */
export function checkGroups(
  tx: ReadTx,
  stored: readonly Service[],
  pruned: readonly Service[],
  { declared, isRollback }: { declared: ServicesBefore; isRollback: boolean | undefined },
): void {
  if (pruned.length === 0) return
  const current = [...declared.keys()].flatMap(id => tx.get('service', id) ?? [])
  const isNew = ({ id }: Service): boolean => !declared.get(id)
  const replacementsOf = (old: Service): readonly Service[] => {
    if (!pruned.some(({ id }) => id === old.id)) return []
    const { name } = groupSettings(old.spec)
    const peers = current.filter(
      each => name && isNew(each) && groupSettings(each.spec).name === name,
    )
    return [...successorsOf(tx, old), ...peers]
  }
  // A retiring service is still the member, in place of its successors.
  const running = stored
    .filter(each => !each.predecessors.some(it => stored.some(({ id }) => id === it.serviceId)))
    .map(each => ({ ...each, retiring: false }))
  for (const group of groupsOf(running)) {
    const services = group.services.filter(each => replacementsOf(each).length > 0)
    const next = services.flatMap(replacementsOf)
    if (!next.some(isNew)) continue
    // A rollback may undo as much as the revision was allowed to do.
    const limit = Math.max(
      isRollback ? group.maxUnavailable : 1,
      ...next.map(each => limitOf(current, each)),
    )
    const { length } = storedMembers(tx, { ...group, services }).filter(({ task }) =>
      isWorkingMember(task, tx.get('node', task.nodeId)),
    )
    if (length <= limit) continue
    const advice = length === services.length ? 'Rename one service per deploy' : 'Undo the rename'
    throw objectError(
      'FailedPrecondition',
      `group ${group.name}`,
      `renaming ${namesText(services.map(nameOf))} would stop ${length} members together (limit ${limit}). ${advice} or, to accept the downtime, set x-skein.group.max_unavailable to ${length} on the new services for this deploy`,
    )
  }
}

function limitOf(services: readonly Service[], { id, spec }: Service): number {
  const { name, maxUnavailable = 1 } = groupSettings(spec)
  return name === NO_GROUP ? Infinity : (groupOf(services, id)?.maxUnavailable ?? maxUnavailable)
}

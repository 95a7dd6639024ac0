// Rejects the renames that have no safe handover.
// @see docs/design/handover.md#rejected-renames
import type { Service } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { joinedService } from '../../../services/model/joined.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { effectiveService } from '../../../services/model/rollout.ts'
import { isJob } from '../../../services/model/service.ts'
import { declaredAddresses } from '../../allocator/held-addresses.ts'
import { serviceVolumes } from '../../data/volumes/mounted.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { hasSameRepository, isServer } from './data-checks.ts'
import { hasServingTask, rivalsOf, similarity, successorsOf } from './takeover.ts'
import type { ServicesBefore } from './pipeline/comparison.ts'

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

/** Returns the new service that takes the address or namespace of one that has no successor. */
export function standInFor(
  tx: ReadTx,
  old: Service,
  declared: ServicesBefore,
): Service | undefined {
  if (successorsOf(tx, old).length > 0) return undefined
  const added = [...declared]
    .flatMap(([id, before]) => (before ? [] : (tx.get('service', id) ?? [])))
    .filter(each => isServer(each) && each.predecessors.length === 0)
    .sort((a, b) => similarity(old, b) - similarity(old, a))
  const joiners = targetOf(old) ? added.filter(targetOf) : []
  return (
    added.find(next => sharesAddress(old, next)) ??
    joiners.find(next => targetOf(next) === targetOf(old)) ??
    joiners[0]
  )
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

// Checks that the caller may use the objects that a spec refers to. The references have already
// been resolved, so the check sees exactly what will be stored.
import type { SpecReference } from '../../services/permissions/field.ts'
import { type VolumeReference, volumesNamed } from '../state/host-access.ts'
import { ownerOf, ownerOfMounted } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { requireName } from './claim.ts'
import type { Principal } from './principal.ts'
import { permissionDenied, requirePermission } from './require.ts'

/** The object whose spec contains the references. */
export interface Referrer {
  /** Describes the object in error messages, for example `service web`. */
  readonly what: string
  readonly owner: string
}

/** @throws StatusError PermissionDenied, or NotFound for an object that the user may not view */
export function requireReference(
  tx: ReadTx,
  user: Principal,
  reference: SpecReference,
  by: Referrer,
): void {
  if (user.rights.allowsAllStacks('deploy')) return
  if (reference.kind === 'volume') return requireVolume(tx, user, reference, by)
  if (reference.kind === 'stack') {
    if (user.rights.allows('deploy', reference.name)) return
    throw permissionDenied(user, 'deploy', `${by.what} with a stack label`, reference.name)
  }
  const { kind } = reference
  const key = 'id' in reference ? reference.id : reference.name
  const object = 'id' in reference ? tx.get(kind, key) : tx.byName(kind, key)[0]
  const permission = kind === 'service' ? 'view' : 'deploy'
  if (object)
    requirePermission(user, permission, ownerOf(tx, kind, object), `${by.what}: ${kind} ${key}`)
}

function requireVolume(
  tx: ReadTx,
  user: Principal,
  { name, spec }: VolumeReference,
  by: Referrer,
): void {
  const what = `${by.what}: volume ${name}`
  for (const { owner } of volumesNamed(tx, name)) requirePermission(user, 'deploy', owner, what)
  if (tx.byName('volume', name).length > 0) return
  const owner = ownerOfMounted(spec.annotations, by.owner)
  const hint = `volumes in stack ${by.owner} must be named ${by.owner}_*`
  if (!user.rights.allows('deploy', owner))
    throw permissionDenied(user, 'deploy', what, owner, hint)
  requireName(user, 'volume', name, owner)
}

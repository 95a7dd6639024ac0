// Checks that the caller may use the objects that a spec refers to. The references have already
// been resolved, so the check sees exactly what will be stored.
import type { ServiceSpec, VolumeSpec } from '../../proto/index.ts'
import { memoized } from '../../runtime/collections.ts'
import type { SpecReference } from '../../services/fields/field.ts'
import { SERVICE_SPEC, VOLUME_SPEC } from '../../services/fields/specs.ts'
import { specName } from '../../services/model/object-names.ts'
import { matches } from '../../services/model/permissions.ts'
import { isRemote } from '../../services/model/volume-driver.ts'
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

type VolumeReference = Extract<SpecReference, { kind: 'volume' }>

/** A volume that either exists already or is so far only declared in a service's mounts. */
interface KnownVolume {
  readonly owner: string
  readonly spec: VolumeSpec | null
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

/**
 * Lists the referenced volumes that already exist and whose options point to a location on the
 * host.
 */
export function hostVolumes(tx: ReadTx, references: readonly SpecReference[]): readonly string[] {
  return references.flatMap(reference => {
    if (reference.kind !== 'volume') return []
    const showsHost = ({ spec }: KnownVolume): boolean =>
      !!spec && !isRemote(spec.driver, spec.options) && !!VOLUME_SPEC.hostAccess?.(spec).length
    return volumesNamed(tx, reference.name).some(showsHost) ? `host volume ${reference.name}` : []
  })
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

/**
 * Returns the volumes that a mount source can refer to. Volumes of global services are never
 * stored, so service specs are searched too.
 */
function volumesNamed(tx: ReadTx, source: string): readonly KnownVolume[] {
  const isTemplate = source.endsWith('*')
  const recorded = isTemplate ? tx.list('volume') : tx.byName('volume', source)
  const known = recorded
    .filter(({ spec }) => matches(source, specName(spec)))
    .map(volume => ({ owner: ownerOf(tx, 'volume', volume), spec: volume.spec }))
  if (!isTemplate && known.length > 0) return known
  const mounted = tx.list('service').flatMap(service =>
    volumesOf(service.spec)
      .filter(({ name }) => matches(source, name) || (name !== '*' && matches(name, source)))
      .map(({ spec }) => ({ owner: ownerOf(tx, 'service', service), spec })),
  )
  return [...known, ...mounted]
}

/**
 * Caches the volumes that each spec mounts, because a deployment scans every service for each new
 * volume. Caching is safe because specs are immutable.
 */
const mountedBySpec = memoized((spec: ServiceSpec): readonly VolumeReference[] =>
  (SERVICE_SPEC.references?.(spec) ?? []).filter(each => each.kind === 'volume'),
)

function volumesOf(spec: ServiceSpec | null): readonly VolumeReference[] {
  return spec ? mountedBySpec(spec) : []
}

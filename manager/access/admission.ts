// The single point at which writes are authorized. It runs inside the transaction and sees both the
// stored object and its resolved replacement, regardless of which handler made the change
// (docs/design/access.md).
import type {
  Cluster,
  Network,
  Node,
  Role,
  Service,
  StandaloneContainer,
  Task,
  Volume,
  WebRoute,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import type { FieldPolicy, SpecReference } from '../../services/permissions/field.ts'
import { isLinkRole } from '../../services/git/role.ts'
import { PermissionSet } from '../../services/permissions/permissions.ts'
import { DESCRIPTORS } from '../../services/kinds/descriptors.ts'
import { hostVolumes, runsWithHostAccess } from '../state/host-access.ts'
import type { ReferringWorkload } from '../state/name-binding.ts'
import { labelledStack, type OwnedObject, ownerOf } from '../state/owner.ts'
import { describe, nameOf } from '../state/store/kinds.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import { boundDirectory } from '../../services/data/bound-volume.ts'
import { requireMountableSecrets } from './backup-password.ts'
import { claimedOwner, requireName } from './claim.ts'
import { requireGrantable } from './deps.ts'
import { requireDnsHookAccess } from './dns-hook.ts'
import { requireNoLinkSecret } from './git-links.ts'
import { allowsHostName } from './host-names.ts'
import { requireNoLinkImage } from './link-images.ts'
import { admitNames } from './names.ts'
import type { Principal } from './principal.ts'
import { requireReference } from './references.ts'
import {
  permissionDenied,
  requireEverywhere,
  requireHostAccess,
  requirePermission,
} from './require.ts'
import { requireRoutableHosts } from './routes.ts'
import { requirePublishablePorts } from './ports.ts'
import { requireAllowedSubnets } from './subnets.ts'
import {
  admitJoin,
  containerNameAccess,
  joinedContainerAccess,
  joinedServiceAccess,
} from './joined-network.ts'
import { requireAllowedPriority } from './priority.ts'
import { isKeptVolume } from '../state/kept-volume-objects.ts'
import { requireSealKept } from './seal.ts'

/**
 * A write to the store. `stored` is undefined when an object is created, and `requested` is
 * undefined when an object is deleted.
 */
export interface AdmissionRequest {
  readonly kind: Kind
  readonly stored: StoreObject | undefined
  readonly requested: StoreObject | undefined
}

/**
 * Authorizes a write, and returns the object to store, with its owner.
 * @param user undefined for nodes and the local sockets, which have every permission
 * @throws StatusError PermissionDenied, or NotFound for an object that the user may not view
 */
export function admit(
  tx: ReadTx,
  user: Principal | undefined,
  write: AdmissionRequest,
): StoreObject | undefined {
  const admitted = { ...write, requested: withOwner(tx, user, withHiddenValues(write)) }
  if (user) authorize(tx, user, admitted)
  const { kind, stored, requested } = admitted
  if (!requested) return undefined
  requireSealKept(tx, kind, stored, requested)
  const isWorkload = kind === 'service' || kind === 'container'
  const checked = isWorkload
    ? admitWorkload(
        tx,
        user,
        kind,
        stored as ReferringWorkload | undefined,
        requested as ReferringWorkload,
      )
    : requested
  return admitNames(tx, user, kind, stored, checked)
}

/** Runs the checks that apply to the workloads of administrators too. */
function admitWorkload(
  tx: ReadTx,
  user: Principal | undefined,
  kind: 'service' | 'container',
  stored: ReferringWorkload | undefined,
  requested: ReferringWorkload,
): ReferringWorkload {
  const what = describe(kind, requested)
  const isUnchanged = (): boolean =>
    equal(declaredAccess(kind, stored).behavior, declaredAccess(kind, requested).behavior)
  const [before, after] = [stored?.spec?.task, requested.spec?.task]
  requireMountableSecrets(tx, user, { what, before, after, isUnchanged })
  requireNoLinkSecret(tx, after, what)
  requireNoLinkImage(tx, user, stored, requested, what)
  requirePublishablePorts(tx, user, stored, requested, what)
  if (kind === 'container' || stored?.spec === requested.spec) return requested
  return admitJoin(tx, user, requested as Service, () => !isUnchanged())
}

/**
 * Replaces the placeholders for redacted values with the real stored values, so that a placeholder
 * is never stored. Tasks and revisions are skipped, because they only copy specs that are already
 * stored.
 */
function withHiddenValues(write: AdmissionRequest): AdmissionRequest {
  const { kind, stored, requested } = write
  const [spec, before] = [requested, stored].map(
    object => (object as OwnedObject | undefined)?.spec,
  )
  if (!requested || spec === before || kind === 'task' || kind === 'revision') return write
  const restored = (DESCRIPTORS[kind].fields as FieldPolicy<object>).restore?.(
    { spec },
    { spec: before },
  )
  return { ...write, requested: { ...requested, ...restored } }
}

/** Sets the object's owner. The owner changes only if the stack label changes. */
function withOwner(
  tx: ReadTx,
  user: Principal | undefined,
  { kind, stored, requested }: AdmissionRequest,
): StoreObject | undefined {
  if (!requested || !recordsOwner(kind)) return requested
  // A one-off command belongs to the owner of its service, whatever its own name is.
  if (kind === 'service' && (requested as Service).oneOff) return requested
  if (isSetAsideByManager(kind, requested) && !stored) return requested
  const keeper = stored ? undefined : keeperOf(tx, kind, requested)
  if (keeper) return { ...requested, owner: ownerOf(tx, 'service', keeper) }
  const stackOf = (object: StoreObject): unknown =>
    labelledStack((object as OwnedObject).spec?.annotations)
  const owner =
    stored && stackOf(stored) === stackOf(requested)
      ? ownerOf(tx, kind, stored)
      : claimedOwner(
          user,
          kind,
          requested as OwnedObject,
          user ? declaredAccess(kind, requested).references : [],
        )
  return { ...requested, owner }
}

/** No request can set this field. The managers have chosen the volume's name and owner. */
function isSetAsideByManager(kind: Kind, object: StoreObject): boolean {
  return kind === 'volume' && Boolean((object as Volume).setAside)
}

/** The engine has named an anonymous volume, which belongs to the owner of the service that keeps it. */
function keeperOf(tx: ReadTx, kind: Kind, object: StoreObject): Service | undefined {
  if (kind !== 'volume' || !isKeptVolume(object as Volume)) return undefined
  const name = nameOf(kind, object as Volume)
  const keeps = ({ keptVolumes }: Service): boolean =>
    keptVolumes?.slots.some(({ volumes }) => Object.values(volumes).includes(name)) ?? false
  return tx.list('service').find(keeps)
}

/**
 * Whether objects of this kind have an owner field. This checks the message type, because a handler
 * may build an object without the field.
 */
const recordsOwner = (kind: Kind): boolean =>
  'owner' in DESCRIPTORS[kind].codec.decode(new Uint8Array())

function authorize(tx: ReadTx, user: Principal, write: AdmissionRequest): void {
  const { kind, stored, requested } = write
  const what = describe(kind, (stored ?? requested) as StoreObject)
  switch (DESCRIPTORS[kind].visibility) {
    case 'administrators': {
      // No user or token can have the role of a Git link, so creating it does not manage users.
      const role = kind === 'role' && !stored ? (requested as Role) : undefined
      if (role?.spec && isLinkRole(nameOf('role', role)))
        return requireGrantable(user, new PermissionSet([role.spec]), what)
      return requireEverywhere(user, 'people', what)
    }
    case 'hosts':
      if (kind === 'channel') return requireEverywhere(user, 'cluster', what)
      if (user.rights.allowsAnyStack('host')) return
      throw permissionDenied(user, 'host', what)
    case 'routes':
      if (!requested) return requireEverywhere(user, 'cluster', what)
      if (allowsHostName(tx, user, 'deploy', requested.id)) return
      throw permissionDenied(user, 'deploy', what, 'a stack that routes this host name')
    case 'cluster': {
      // Adding a subnet rewrites the unchanged cluster object, to conflict with the allocator.
      if (kind === 'cluster' && requested === stored) return
      // The deletion of the volume is authorized in the same transaction.
      if (kind === 'cluster' && onlyRecordsRemoval(stored as Cluster, requested as Cluster)) return
      const roleOf = (object: StoreObject | undefined): unknown => (object as Node)?.spec?.role
      const isRoutine = kind === 'node' && roleOf(stored) === roleOf(requested)
      return requireEverywhere(user, isRoutine ? 'nodes' : 'cluster', what)
    }
    case 'owner':
      return authorizeOwned(tx, user, write, what)
  }
}

function authorizeOwned(tx: ReadTx, user: Principal, write: AdmissionRequest, what: string): void {
  const { kind, stored, requested } = write
  // A caller that may manage nodes may also move and abandon tasks.
  if (
    kind === 'task' &&
    stored &&
    (['nodes', 'cluster'] as const).some(permission => user.rights.allowsAllStacks(permission))
  )
    return
  const previous = stored && ownerOf(tx, kind, stored)
  if (previous !== undefined) requirePermission(user, 'deploy', previous, what)
  if (kind === 'service')
    requireDnsHookAccess(tx, user, stored as Service | undefined, requested as Service | undefined)
  if (!requested) return
  const owner = ownerOf(tx, kind, requested)
  if (!user.rights.allows('deploy', owner)) throw permissionDenied(user, 'deploy', what, owner)
  // Tasks and revisions need no check, because they only copy the spec of a workload that has
  // already passed admission control.
  if (!recordsOwner(kind)) return
  const isOneOff = kind === 'service' && Boolean((requested as Service).oneOff)
  const isNamedByUser =
    !isOneOff &&
    !isSetAsideByManager(kind, requested) &&
    (stored !== undefined || !keeperOf(tx, kind, requested))
  if (owner !== previous && isNamedByUser) requireName(user, kind, nameOf(kind, requested), owner)
  if (kind === 'network' && (requested as Network).spec?.ingress)
    requireEverywhere(user, 'cluster', `ingress ${what}`)
  if (kind === 'network')
    requireAllowedSubnets(tx, user, stored as Network | undefined, requested as Network, {
      what,
      owner,
    })
  if (kind === 'service') {
    const before = owner === previous ? (stored as Service) : undefined
    requireAllowedPriority(user, before, requested as Service, { what, owner })
  }
  if (kind === 'container')
    requireHostAccess(
      user,
      containerNameAccess(
        tx,
        stored as StandaloneContainer | undefined,
        requested as StandaloneContainer,
      ),
      owner,
      what,
    )
  if (kind === 'volume')
    requireHostAccess(
      user,
      directoryAccess(stored as Volume | undefined, requested as Volume),
      owner,
      what,
    )
  const routes = { before: owner === previous ? routesOf(stored) : [], after: routesOf(requested) }
  requireRoutableHosts(tx, user, routes, { what, owner })
  const [before, after] = [declaredAccess(kind, stored), declaredAccess(kind, requested)]
  // Scaling or restarting a workload that an administrator set up does not give the user any
  // additional access.
  const isSame = stored !== undefined && equal(before.behavior, after.behavior)
  const isKept = (reference: SpecReference): boolean =>
    (isSame || ['network', 'service', 'stack'].includes(reference.kind)) &&
    before.references.some(other => equal(other, reference))
  const used = after.references.filter(reference => !isKept(reference))
  if (!isSame)
    requireHostAccess(
      user,
      [...after.hostAccess, ...joinedAccess(tx, kind, requested)],
      owner,
      what,
    )
  for (const reference of used) requireReference(tx, user, reference, { what, owner })
  if (!user.rights.allows('host', owner))
    requireHostAccess(user, hostVolumes(tx, used), owner, what)
  if (kind === 'service' && stored && !isSame && !user.rights.allows('host', owner))
    if (exposesHostAccess(tx, stored as Service, requested as Service)) {
      const change = `${what}: changing the routes or ports of tasks with host access`
      const hint = 'first deploy the service without host access, and wait for that update to work'
      throw permissionDenied(user, 'host', change, owner, hint)
    }
}

/**
 * A new spec's routes and ports lead to the old tasks too, until those are replaced. So an update
 * that drops host access and then fails would expose the tasks that still have it.
 */
function exposesHostAccess(tx: ReadTx, stored: Service, requested: Service): boolean {
  const entrances = ({ spec }: Service): readonly unknown[] => [
    ...(spec?.routes ?? []),
    ...(spec?.endpoint?.ports ?? []),
  ]
  const before = entrances(stored)
  const isNew = (entrance: unknown): boolean => !before.some(each => equal(each, entrance))
  return runsWithHostAccess(tx, stored) && entrances(requested).some(isNew)
}

/** Returns the host path that a change to the volume would make a node read or replace. */
function directoryAccess(stored: Volume | undefined, requested: Volume): readonly string[] {
  const path = boundDirectory(requested)
  const isUsed = (['directory', 'move', 'backup', 'otherBackups', 'failover'] as const).some(
    field => requested[field] && !equal(stored?.[field], requested[field]),
  )
  return path && isUsed ? [`host path ${path}`] : []
}

/** Describes the host access that an object gets from another container's network namespace. */
export function joinedAccess(tx: ReadTx, kind: Kind, object: StoreObject): readonly string[] {
  if (kind === 'container') return joinedContainerAccess(tx, object as StandaloneContainer)
  const task = kind === 'task' ? (object as Task).spec : (object as Service).spec?.task
  return joinedServiceAccess(tx, task, ownerOf(tx, kind, object))
}

/** Returns the routes of a service or container. Other objects have none. */
function routesOf(object: StoreObject | undefined): readonly WebRoute[] {
  return (object as Service | undefined)?.spec?.routes ?? []
}

/**
 * Returns three things about an object's spec, based on the declarations of its fields: the host
 * access that it requests, the objects that it refers to, and the behavior that it defines.
 */
export function declaredAccess(
  kind: Kind,
  object: StoreObject | undefined,
): {
  readonly hostAccess: readonly string[]
  readonly references: readonly SpecReference[]
  readonly behavior: unknown
} {
  const fields = DESCRIPTORS[kind].fields as FieldPolicy<object>
  const requested = { spec: (object as OwnedObject | undefined)?.spec }
  return {
    hostAccess: fields.hostAccess?.(requested) ?? [],
    references: fields.references?.(requested) ?? [],
    behavior: fields.behavior?.(requested) ?? requested,
  }
}

function onlyRecordsRemoval(stored: Cluster | undefined, requested: Cluster | undefined): boolean {
  const removedVolumes = requested?.removedVolumes
  return (
    removedVolumes !== stored?.removedVolumes && equal({ ...stored, removedVolumes }, requested)
  )
}

// Keeps sealed copies sealed, whichever request writes to them and whoever sends it. A deploy has
// been rewritten before it arrives here. Any other request is rejected instead, because it has no
// plan that could say what was dropped.
// @see docs/design/clones.md#admission
import type {
  GitLink,
  Mount,
  Network,
  Service,
  ServiceSpec,
  Stack,
  StandaloneContainer,
  Task,
  Volume,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { failedPrecondition, objectError } from '../../runtime/errors.ts'
import { claimsOfSpec } from '../../services/data/claims.ts'
import { fromBody, objectOf, textOf, textsOf } from '../../services/docker/containers/run-body.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import type { SpecReference } from '../../services/permissions/field.ts'
import { SERVICE_SPEC, STANDALONE_CONTAINER_SPEC } from '../../services/permissions/specs.ts'
import { sealedSourceOf } from '../../services/seal/constraint.ts'
import { outsideStorage } from '../../services/seal/mounts.ts'
import { expandServiceName } from '../../services/seal/names.ts'
import { sealedNetwork } from '../../services/seal/network.ts'
import type { SealContext } from '../../services/seal/rule.ts'
import { sealedService } from '../../services/seal/service.ts'
import { serviceOfMode } from '../../services/service/joined.ts'
import { cloneOf, sealedCopies, stopReasonOf } from '../state/copies.ts'
import { volumesNamed } from '../state/host-access.ts'
import { hasPrefix, labelledStack, type OwnedObject, ownerOf, storedOwner } from '../state/owner.ts'
import { describe } from '../state/store/kinds.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'

const SHORT_ID_LENGTH = 12

/** A write to one kind of object. `stored` is undefined if the object is created. */
interface SealedWrite<T> {
  readonly stored: T | undefined
  readonly requested: T
  /** Describes the object in errors. */
  readonly what: string
}

type Check<T> = (tx: ReadTx, write: SealedWrite<T>) => void

const CHECKS: Partial<Record<Kind, Check<never>>> = {
  service: checkService,
  container: checkContainer,
  network: checkNetwork,
  volume: checkVolume,
  stack: checkStack,
  link: checkLink,
}

/**
 * @param requested the object with its final owner
 * @throws StatusError FailedPrecondition
 */
export function requireSealKept(
  tx: ReadTx,
  kind: Kind,
  stored: StoreObject | undefined,
  requested: StoreObject,
): void {
  const check = CHECKS[kind] as Check<StoreObject> | undefined
  if (!check) return
  const what = describe(kind, requested)
  const owner = stored && ownerOf(tx, kind, stored)
  if (owner && owner !== ownerOf(tx, kind, requested) && cloneOf(tx, owner))
    reject(what, owner, 'nothing can be moved out of it')
  check(tx, { stored, requested, what })
}

function checkService(tx: ReadTx, { stored, requested, what }: SealedWrite<Service>): void {
  const { spec } = requested
  const copy = storedOwner(requested)
  const source = cloneOf(tx, copy)?.source
  const starts = source !== undefined && !requested.stopped && (!stored || stored.stopped)
  const obstacle = starts && stopReasonOf(tx, copy)
  if (obstacle)
    throw failedPrecondition(`the sealed copy ${copy} cannot start, because ${obstacle}`)
  if (!spec || spec === stored?.spec) return
  if (source === undefined && sealedSourceOf(spec) !== undefined)
    throw objectError(
      'FailedPrecondition',
      what,
      'the constraint on skein.sealed-copy-of is reserved for sealed copies; remove it',
    )
  const { networkMode = '', pidMode = '', ipcMode = '' } = spec.task?.container ?? {}
  const joined = [networkMode, pidMode, ipcMode].flatMap(mode => serviceOfMode(mode) ?? [])
  requireNoCopyUsed(tx, what, copy, [
    ...(SERVICE_SPEC.references?.(spec) ?? []),
    ...joined.map(name => ({ kind: 'service', name }) as const),
  ])
  if (source === undefined) return
  const settings = new Set<string>()
  const sealed = sealedService(spec, verifying(tx, { copy, source }, spec, settings))
  if (settings.size > 0) reject(what, copy, `it cannot have ${[...settings].join(', ')}`)
  if (!equal(sealed, spec)) reject(what, copy, 'its services must keep the settings that seal them')
}

/** Returns a context that renames nothing, and adds to `settings` whatever is not the copy's own. */
function verifying(
  tx: ReadTx,
  { copy, source }: Pick<SealContext, 'copy' | 'source'>,
  spec: ServiceSpec,
  settings: Set<string>,
): SealContext {
  const report = (setting: string): void => void settings.add(setting)
  return {
    copy,
    source,
    drop: report,
    reject: report,
    network(id) {
      const network = tx.get('network', id)
      if (!network?.spec?.sealed || storedOwner(network) !== copy)
        report(`the outside network ${nameOf(network) || id}`)
      return id
    },
    service(name) {
      const [service] = tx.byName('service', name)
      // A deploy writes its services one at a time, so a sibling may not exist yet.
      return (service ? storedOwner(service) === copy : hasPrefix(name, copy)) ? name : undefined
    },
    volume(mount) {
      if (!isOwnVolume(tx, copy, spec, mount)) report(`the outside volume ${mount.source}`)
      return mount.source
    },
    secret: reference => reference,
    config: reference => reference,
  }
}

function isOwnVolume(tx: ReadTx, copy: string, spec: ServiceSpec, { source }: Mount): boolean {
  const name = expandServiceName(specName(spec), source).replace(/\{\{.*/s, '*')
  if (!name.startsWith(`${copy}_`)) return false
  // A volume that was created without a stack's label is its own owner.
  const isForeign = volumesNamed(tx, name).some(
    ({ owner, spec: volume }) =>
      (owner !== copy && owner !== specName(volume)) || (volume && outsideStorage(volume)),
  )
  const isUsedOutside = tx
    .list('service')
    .some(
      each =>
        storedOwner(each) !== copy &&
        claimsOfSpec(each.spec?.task).some(claim => claim.name === name),
    )
  return !isForeign && !isUsedOutside && !tx.byName('volume', name).some(hasBackups)
}

function checkContainer(tx: ReadTx, write: SealedWrite<StandaloneContainer>): void {
  const { stored, requested, what } = write
  const { spec } = requested
  if (!spec || spec === stored?.spec || sealedCopies(tx).length === 0) return
  const stack = labelledStack(spec.annotations) ?? ''
  if (cloneOf(tx, stack))
    reject(what, stack, 'it has no standalone containers; deploy a service to it instead')
  const joined = joinedContainers(spec.engineConfig)
  const services = tx
    .list('task')
    .filter(task => joined.some(each => isContainerOf(task, each)))
    .map(({ serviceName: name }) => ({ kind: 'service', name }) as const)
  const references = STANDALONE_CONTAINER_SPEC.references?.(spec) ?? []
  requireNoCopyUsed(tx, what, undefined, [...references, ...services])
}

/** A short name such as `db` may happen to be the start of an ID. */
function isContainerOf({ id, status }: Task, reference: string): boolean {
  if (reference.endsWith(`.${id}`)) return true
  const { containerId = '' } = status?.container ?? {}
  return reference.length >= SHORT_ID_LENGTH && containerId.startsWith(reference)
}

/** Returns the names or IDs of the containers whose namespaces or volumes a container gets. */
function joinedContainers(config: Uint8Array): readonly string[] {
  return fromBody<readonly string[]>(config, [], body => {
    const host = objectOf(body, 'HostConfig')
    const modes = ['NetworkMode', 'PidMode', 'IpcMode'].map(key => textOf(host, key))
    return [
      ...modes.flatMap(mode => /^container:(.+)/.exec(mode)?.[1] ?? []),
      ...textsOf(host, 'VolumesFrom').flatMap(each => each.split(':')[0] || []),
    ]
  })
}

/** @param user the stack that refers to the objects */
function requireNoCopyUsed(
  tx: ReadTx,
  what: string,
  user: string | undefined,
  references: readonly SpecReference[],
): void {
  const copies = sealedCopies(tx)
    .map(nameOf)
    .filter(copy => copy !== user)
  if (copies.length === 0) return
  for (const reference of references) {
    const { copy, name } = owningCopy(tx, copies, reference) ?? {}
    if (copy !== undefined)
      reject(what, copy, `nothing outside it can use its ${reference.kind} ${name}`)
  }
}

/** Returns the name of the object that is referred to, and which of the copies owns it, if any. */
function owningCopy(
  tx: ReadTx,
  copies: readonly string[],
  reference: SpecReference,
): { readonly copy: string | undefined; readonly name: string } | undefined {
  if (reference.kind === 'stack') return undefined
  if (reference.kind === 'volume') {
    const { name } = reference
    const volumes = volumesNamed(tx, name)
    const copy = copies
      // A template's fixed part may be too short to tell whose volumes it gives.
      .filter(each => !name.endsWith('*') || hasPrefix(name, each))
      .find(each => volumes.some(({ owner }) => isOfCopy(each, owner, name)))
    return { copy, name }
  }
  const { kind } = reference
  const object = 'id' in reference ? tx.get(kind, reference.id) : tx.byName(kind, reference.name)[0]
  const owner = object && storedOwner(object as OwnedObject)
  return object && { copy: copies.find(each => each === owner), name: nameOf(object) }
}

function isOfCopy(copy: string, owner: string, volume: string): boolean {
  return owner === copy || (owner === volume && hasPrefix(volume, copy))
}

function checkNetwork(tx: ReadTx, { stored, requested, what }: SealedWrite<Network>): void {
  const { spec } = requested
  const copy = storedOwner(requested)
  const source = cloneOf(tx, copy)?.source
  if (!spec || source === undefined) return
  // A network that has run out of addresses gets further subnets.
  const checked = stored ? { ...spec, ipam: [], ipv6Ipam: [] } : spec
  if (!equal(sealedNetwork(checked, { copy, drop: () => {} }), checked))
    reject(what, copy, 'only skein deploy can create or change its networks')
}

function checkVolume(tx: ReadTx, { stored, requested, what }: SealedWrite<Volume>): void {
  const storage = stored ? undefined : requested.spec && outsideStorage(requested.spec)
  const addsBackups = hasBackups(requested) && !(stored && hasBackups(stored))
  if (!storage && !addsBackups) return
  const copy = sealedCopies(tx)
    .map(nameOf)
    .find(each => isOfCopy(each, storedOwner(requested), nameOf(requested)))
  if (copy === undefined) return
  reject(what, copy, `its volumes have no ${storage || 'backups or failover'}`)
}

function hasBackups({ backup, otherBackups, failover }: Volume): boolean {
  return Boolean(backup || failover) || otherBackups.length > 0
}

function checkStack(_: ReadTx, { requested }: SealedWrite<Stack>): void {
  if (requested.clone && requested.backupSettings)
    throw failedPrecondition(`stack ${nameOf(requested)} is a sealed copy, so it has no backups`)
}

function checkLink(tx: ReadTx, { stored, requested }: SealedWrite<GitLink>): void {
  const stack = nameOf(requested)
  if (!stored && cloneOf(tx, stack))
    throw failedPrecondition(`stack ${stack} is a sealed copy, so it cannot have a Git link`)
}

function reject(what: string, copy: string, consequence: string): never {
  throw objectError('FailedPrecondition', what, `stack ${copy} is a sealed copy, so ${consequence}`)
}

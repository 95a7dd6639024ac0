// Keeps an update from changing a service's image by surprise. After a rollback, the tag still
// refers to the image that was rolled back, and any stack's build can take a declared name, and a
// database's tag can move to a version that converts or rejects its data.
import type { RecordedImage, Revision, Service } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { stackImageName, stacksOfImage } from '../../../services/docker/images/stack-names.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import {
  isKnownVersion,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import { holdsDatabase, runsDatabase, storedRecords } from '../../../services/data/databases.ts'
import { promotionOf } from '../../../services/image/promoted-images.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { shortName } from '../../../services/spec/image.ts'
import { nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import { type ImagePin, imageOf, isPinned } from '../../nodes/engines/image-id.ts'
import { isDeployedFromFile, ownerOf, storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** The image that a service's unchanged image name now refers to. */
interface TaggedImage {
  readonly pin: ImagePin
  /** All names of the image on the node where it last received this one. */
  readonly tags: readonly string[]
  readonly taggedAtMs: number
  /** Whether the user specified the image name in this request. */
  readonly isNamed: boolean
  /** Whether the request asks for a newer image at all. */
  readonly isWanted: boolean
  /** See ResolvedImage.running. */
  readonly running: readonly RecordedImage[]
  /** Whether the request or the pull policy asks for this service's image in particular. */
  readonly mayUpgradeDatabase: boolean
}

/** Returns the reason why the service keeps its current image, or undefined if it may change. */
export function objectionTo(
  tx: ReadTx,
  service: Service,
  { pin, tags, taggedAtMs, isNamed, isWanted, running, mayUpgradeDatabase }: TaggedImage,
): string | undefined {
  const { spec, previousSpec, workingSpec } = service
  const current = versionOf(spec?.task?.container)
  if (isPinned(current, pin)) return undefined
  const revisions = revisionsOf(tx, service)
  const hasRun = [previousSpec, workingSpec, ...revisions.map(each => each.spec)].some(earlier =>
    isPinned(versionOf(earlier?.task?.container), pin),
  )
  const isBuild = pin.digest === '' && isKnownVersion(current)
  const name = imageOf(spec)
  const isNodeMissing = nodesWithEngine(tx).length < tx.list('node').length
  // The times come from two hosts' clocks, so they are compared only if something may be unseen.
  const isIncomplete = isNodeMissing || revisions.length < (revisions.at(-1)?.number ?? 0)
  const kept = (reason: string): string =>
    `the current image is kept, because ${reason}; to use that version, run: skein service update --image ${name} ${nameOf(service)}`
  if (
    !mayUpgradeDatabase &&
    replacesPulledImage(service, running, pin) &&
    isStackDatabase(tx, service)
  )
    return kept(
      `the service is a database, and a newer ${name} may not be compatible with its data`,
    )
  if (!isNamed) {
    const promoted = current.digest === '' ? promotionOf(service, current) : undefined
    if (promoted) return kept(`it was promoted from stack ${promoted.stack}`)
    if (hasRun || (isBuild && isIncomplete && taggedAtMs < pinnedAtMs(tx, service)))
      return kept(`${name} refers to a version that was rolled back or is older`)
    if (pin.digest === '' && isForeignBuild(tx, service, pin, tags))
      return kept(`${name} now refers to the build of another stack`)
    // Without a pin, the comparison above cannot show that the image is the same.
    const isRecorded = service.images.some(
      ({ reference, version }) => reference === name && version && isPinned(version, pin),
    )
    if (isWanted || (!isKnownVersion(current) && isRecorded)) return undefined
    return kept(`the update does not ask for the latest version of ${name}`)
  }
  // If the node that built the current image is gone, the tag may remain only on an older build.
  const first = revisions.find(each => hasSameImage(each, service))
  const isOlder = isBuild && current.digest === '' && taggedAtMs < (first?.atMs ?? 0)
  return isOlder && (hasRun || isNodeMissing)
    ? `the current image is kept, because the available nodes have only an older build of ${name}; to use that build, tag it again`
    : undefined
}

/** A spec without a pin runs the image that its first task pulled. */
function replacesPulledImage(
  { spec, images }: Service,
  running: readonly RecordedImage[],
  pin: ImagePin,
): boolean {
  const pinned = versionOf(spec?.task?.container)
  const version = isKnownVersion(pinned)
    ? pinned
    : [...images, ...running].find(({ reference }) => reference === imageOf(spec))?.version
  return !!version?.digest && !isPinned(version, pin)
}

/** A known server needs no mount, because its image declares a volume. */
function isStackDatabase(tx: ReadTx, service: Service): boolean {
  const spec = service.spec?.task ?? null
  if (!isDeployedFromFile(tx, service)) return false
  const records = storedRecords(tx, service.id)
  const mounts = spec?.container?.mounts ?? []
  return runsDatabase({ spec }) || mounts.some(mount => holdsDatabase(spec, mount, records))
}

/**
 * Whether the service's stack may build the image itself, and this build is another stack's. Only
 * the file shows what a stack builds, and a file that builds anything is not stored.
 */
function isForeignBuild(
  tx: ReadTx,
  service: Service,
  pin: ImagePin,
  tags: readonly string[],
): boolean {
  const stack = storedOwner(service)
  if (tx.byName('source', stack).every(({ content }) => content?.text)) return false
  const name = imageOf(service.spec)
  const builders = tags.flatMap(tag =>
    stacksOfImage(tag).filter(each => shortName(stackImageName(each, name)) === tag),
  )
  if (builders.length > 0) return !builders.includes(stack.toLowerCase())
  return [...tx.list('service'), ...tx.list('revision')].some(
    each =>
      isPinned(versionOf(each.spec?.task?.container), pin) &&
      ownerOf(tx, 'serviceId' in each ? 'revision' : 'service', each) !== stack,
  )
}

/** Returns the time at which the service's image last changed. */
export function pinnedAtMs(tx: ReadTx, service: Service): number {
  const revisions = revisionsOf(tx, service)
  const last = revisions.findLastIndex(each => !hasSameImage(each, service))
  return revisions[last + 1]?.atMs || (service.meta?.updatedAtMs ?? 0)
}

/** Returns the time at which the service first mounted its current version of an image. */
export function mountedAtMs(tx: ReadTx, service: Service, name: string): number {
  const current = otherImagePin(service.spec?.task?.container, name)
  return (
    revisionsOf(tx, service).find(({ spec }) =>
      equal(otherImagePin(spec?.task?.container, name), current),
    )?.atMs ?? 0
  )
}

function hasSameImage(revision: Revision, service: Service): boolean {
  return referenceOf(revision.spec?.task?.container) === referenceOf(service.spec?.task?.container)
}

export function revisionsOf(tx: ReadTx, { id }: Service): readonly Revision[] {
  return tx
    .list('revision')
    .filter(({ serviceId }) => serviceId === id)
    .toSorted((a, b) => a.number - b.number)
}

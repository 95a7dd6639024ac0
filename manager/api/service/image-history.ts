// Keeps an update from returning to an image that the service has already moved away from. After a
// rollback, the tag still refers to the image that was rolled back.
import type { Revision, Service } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import {
  isKnownVersion,
  referenceOf,
  versionOf,
  otherImagePin,
} from '../../../services/docker/images/version.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import { type ImagePin, imageOf, isPinned } from '../../nodes/engines/image-id.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** The image that a service's unchanged image name now refers to. */
interface TaggedImage {
  readonly pin: ImagePin
  readonly taggedAtMs: number
  /** Whether the user specified the image name in this request. */
  readonly isNamed: boolean
}

/** Returns the reason why the service keeps its current image, or undefined if it may change. */
export function objectionTo(
  tx: ReadTx,
  service: Service,
  { pin, taggedAtMs, isNamed }: TaggedImage,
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
  if (!isNamed)
    return hasRun || (isBuild && isIncomplete && taggedAtMs < pinnedAtMs(tx, service))
      ? `the current image is kept, because ${name} refers to a version that was rolled back or is older; to use that version, run: skein service update --image ${name} ${nameOf(service)}`
      : undefined
  // If the node that built the current image is gone, the tag may remain only on an older build.
  const first = revisions.find(each => hasSameImage(each, service))
  const isOlder = isBuild && current.digest === '' && taggedAtMs < (first?.atMs ?? 0)
  return isOlder && (hasRun || isNodeMissing)
    ? `the current image is kept, because the available nodes have only an older build of ${name}; to use that build, tag it again`
    : undefined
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

// Pure functions for `Service.images`, which records the exact image versions that tasks run when
// the spec does not pin them.
// @see docs/design/images.md
import type { ImageVersion, RecordedImage, Service } from '../../proto/index.ts'
import { referenceOf } from '../docker/images/reference.ts'
import { retainedSpecs } from '../release/working-revision.ts'

/**
 * Maximum number of recorded images per service. Records for the current and previous spec are
 * never dropped.
 */
export const RECORDED_IMAGES_MAX = 64

/**
 * The image version that tasks run on nodes with the given architecture, or undefined if none is
 * recorded yet.
 */
export function recordedVersion(
  images: readonly RecordedImage[],
  reference: string,
  architecture: string,
): ImageVersion | undefined {
  const records = images.filter(each => each.reference === reference)
  const own = records.find(each => each.architecture === architecture)?.version
  // An image digest applies to all architectures, so the digest from any record can be used.
  const digest = records.find(each => each.version?.digest)?.version?.digest
  return own ?? (digest ? { id: '', content: '', digest } : undefined)
}

/**
 * Adds image records to the service. An existing record for the same reference and architecture is
 * never replaced.
 */
export function withRecordedImages(service: Service, added: readonly RecordedImage[]): Service {
  const images = [...service.images]
  for (const record of added) {
    const { reference, architecture } = record
    if (!images.some(each => each.reference === reference && each.architecture === architecture))
      images.push(record)
  }
  if (images.length === service.images.length) return service
  const inUse = retainedSpecs(service).map(spec => referenceOf(spec.task?.container))
  const dropped = images
    .filter(({ reference }) => !inUse.includes(reference))
    .slice(0, Math.max(0, images.length - RECORDED_IMAGES_MAX))
  return { ...service, images: images.filter(each => !dropped.includes(each)) }
}

/** Returns the exact fingerprints that a copy of the build can have, if they were recorded. */
export function recordedContents(service: Service | undefined, id: string): readonly string[] {
  const record = service?.images.find(each => each.version?.id === id && each.exactContent)
  return [record?.exactContent, record?.oldEngineContent].flatMap(each => each ?? [])
}

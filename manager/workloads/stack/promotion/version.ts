// Determines the exact version of an image that a service uses.
import type { ContainerSpec, Service } from '../../../../proto/index.ts'
import { referenceOf } from '../../../../services/docker/images/reference.ts'
import { isKnownVersion, versionOf } from '../../../../services/docker/images/version.ts'
import { recordedContents } from '../../../../services/image/recorded-images.ts'
import type { ImageChoice } from '../model/promotion.ts'

export interface ImageUse {
  readonly service: Service
  /** The service's container, or the result of mountedImageSpec(). */
  readonly container: ContainerSpec
}

/** @param receiver the service that gets the image, if it exists */
export function versionInUse(
  { service, container }: ImageUse,
  receiver?: Service,
): Pick<ImageChoice, 'pin' | 'records'> {
  const records = service.images
    .filter(({ reference }) => reference === referenceOf(container))
    .map(({ reference: _reference, ...record }) => record)
  const pinned = versionOf(container)
  const recorded = records.flatMap(({ version }) => version ?? [])
  const version = isKnownVersion(pinned)
    ? pinned
    : (recorded.find(({ digest }) => digest !== '') ?? recorded[0] ?? pinned)
  // Builds that differ only in their health check can have the same fingerprint.
  const current = versionOf(receiver?.spec?.task?.container)
  const mayBeTwin = current.id !== version.id && current.content === version.content
  const [content = version.content] = mayBeTwin ? recordedContents(service, version.id) : []
  return { pin: { ...version, content, platforms: container.imagePlatforms }, records }
}

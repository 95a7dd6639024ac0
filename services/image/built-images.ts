import type { ContainerSpec, ImageVersion, Service } from '../../proto/index.ts'
import { referenceOf } from '../docker/images/reference.ts'
import { mountedImageSpecs, versionOf } from '../docker/images/version.ts'

export interface BuiltImage {
  readonly name: string
  readonly version: ImageVersion
}

/** Returns the image versions that a container runs or mounts, and that no registry provides. */
export function builtImagesOf(
  container: ContainerSpec | null | undefined,
  service: Service | undefined,
): BuiltImage[] {
  if (!container) return []
  const recorded = (service?.images ?? []).flatMap(({ reference, version }) => {
    if (!version) return []
    if (reference === referenceOf(container)) return [{ name: container.image, version }]
    return container.mounts.some(({ source }) => source === reference)
      ? [{ name: reference, version }]
      : []
  })
  const pinned = [container, ...mountedImageSpecs(container)].map(each => ({
    name: each.image,
    version: versionOf(each),
  }))
  // The record of a pinned image has the more exact fingerprint.
  const others = pinned.filter(
    pin => !recorded.some(({ version }) => version.id === pin.version.id),
  )
  return [...others, ...recorded].filter(
    ({ version }) => version.id !== '' && version.digest === '',
  )
}

// Pure functions for `Service.promoted_images`, which lets a promoted image outlast later deploys.
// @see docs/design/delivery.md#promotion
import type { ContainerSpec, ImageVersion, PromotedImage, Service } from '../../proto/index.ts'
import { stackImageName } from '../docker/images/stack-names.ts'
import { mountedImageSpecs, versionOf } from '../docker/images/version.ts'
import { shortName } from '../spec/image.ts'
import { isRecordOf } from './build-records.ts'

/** A promoted image that a service's spec runs, mounts or uses for a step. */
export interface PromotedUse {
  readonly service: Service
  readonly record: PromotedImage
  readonly container: ContainerSpec
}

export function promotionOf(service: Service, version: ImageVersion): PromotedImage | undefined {
  return service.promotedImages.findLast(record => isRecordOf(record, version))
}

/**
 * Finds the promoted image that has taken the place of one of a stack's builds.
 * @param services the stack's services, in order of preference
 * @param names the names of the build: the stack's own, and the declared one
 */
export function findPromotedUse(
  stack: string,
  services: readonly Service[],
  names: readonly string[],
): PromotedUse | undefined {
  const known = names.flatMap(name => [name, stackImageName(stack, name)]).map(shortName)
  for (const service of services) {
    const own = service.spec?.task?.container
    for (const container of own ? [own, ...mountedImageSpecs(own)] : []) {
      const record = service.promotedImages.findLast(
        each =>
          isRecordOf(each, versionOf(container)) &&
          [each.name, shortName(container.image)].some(name => known.includes(name)),
      )
      if (record) return { service, record, container }
    }
  }
  return undefined
}

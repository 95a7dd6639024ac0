// A dry run builds nothing, so it gives each pending build a version that no image has. The rest of
// the deploy then plans an ordinary update to a new image.
// @see docs/design/delivery.md#pending-builds
import type { DeployStackRequest, ServiceSpec } from '../../../proto/index.ts'
import { imagesOfSpec } from '../../../services/image/image-names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { shortName } from '../../../services/spec/image.ts'
import { UNBUILT, imageOf } from '../../nodes/engines/image-id.ts'
import type { DeployBuilds } from '../service/image-request.ts'
import type { ImageResolution } from '../service/resolve-images.ts'

/** Returns the short names of the images that the deploy would build. */
export function pendingImagesOf(request: DeployStackRequest): ReadonlySet<string> {
  if (!request.dryRun) return new Set()
  const services = new Set(request.pendingBuilds)
  const run = request.services.filter(spec => services.has(specName(spec))).map(imageOf)
  return new Set([...request.pendingImages, ...run.map(shortName)])
}

export function asBuilt(
  request: DeployStackRequest,
  pending: ReadonlySet<string>,
): DeployStackRequest {
  const ids = Object.fromEntries([...pending].map(name => [name, UNBUILT.id]))
  return { ...request, builtImages: { ...request.builtImages, ...ids } }
}

/** Discards what the names of the pending builds refer to now, including the warnings about it. */
export function withPendingBuilds(
  resolution: ImageResolution,
  specs: readonly ServiceSpec[],
  pending: ReadonlySet<string>,
  { promoted }: DeployBuilds,
): ImageResolution {
  const [images, warnings] = [new Map(resolution.images), new Map(resolution.warnings)]
  for (const spec of specs) {
    const service = specName(spec)
    for (const name of imagesOfSpec(spec)) {
      if (!pending.has(shortName(name)) || promoted?.get(service)?.has(name)) continue
      const resolved = images.get(service) ?? { pin: undefined, running: [] }
      if (name === imageOf(spec)) {
        const { pinnedVolumeTargets: _unknown, ...rest } = resolved
        const { platforms = [], isEmulated = false } = resolved.pin ?? {}
        images.set(service, { ...rest, pin: { ...UNBUILT, platforms, isEmulated } })
        warnings.delete(service)
      } else
        images.set(service, { ...resolved, mounted: new Map(resolved.mounted).set(name, UNBUILT) })
    }
  }
  return { ...resolution, images, warnings }
}

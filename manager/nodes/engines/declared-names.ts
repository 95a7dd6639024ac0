// A service can run its stack's build under the name in the Compose file, because the build was
// pushed or is older than the stack's own names. Another name would replace its tasks.
// @see docs/design/images.md#builds-of-a-stack
import type { ImageVersion, Service, ServiceSpec } from '../../../proto/index.ts'
import { IMAGE_LABEL } from '../../../services/compose/stack.ts'
import { otherImagePin, versionOf } from '../../../services/docker/images/version.ts'
import { builtImagesOf } from '../../../services/image/built-images.ts'
import { imagesOfSpec, withImageNames } from '../../../services/image/image-names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { shortName } from '../../../services/spec/image.ts'
import { type ResolvedImages, imageOf, isPinned, withImageId } from './image-id.ts'

/**
 * Like withImageId(), but an unchanged image keeps its declared name. Unless it is in a registry,
 * it gets the stack's name once the tasks are replaced anyway.
 */
export function withUpdatedImages(
  requested: ServiceSpec,
  service: Service,
  images: ResolvedImages,
): ServiceSpec {
  const { spec: before } = service
  const resolved = images.get(specName(requested))
  if (!before || !resolved?.declaredNames) return withImageId(requested, service, images)
  const storedNames = new Map<string, string>()
  for (const name of imagesOfSpec(requested)) {
    const declared = resolved.declaredNames.get(shortName(name))
    const stored = imagesOfSpec(before).find(
      each => shortName(each.split('@')[0] ?? '') === declared,
    )
    if (stored === undefined || declared === shortName(name)) continue
    const mounted = resolved.mounted?.get(name)
    const pin =
      name === imageOf(requested) ? resolved.pin : mounted && { ...mounted, platforms: [] }
    const built = builtImagesOf(before.task?.container, service).filter(it => it.name === stored)
    const versions = [pinnedIn(before, stored), ...built.map(({ version }) => version)]
    // A dry run has not given the deployed build its new name.
    const isSame = pin ? versions.some(each => each && isPinned(each, pin)) : built.length > 0
    if (isSame) storedNames.set(name, stored)
  }
  const keepsOwn = storedNames.has(imageOf(requested))
  const kept = withImageId(
    withImageNames(requested, name => storedNames.get(name) ?? name),
    service,
    keepsOwn ? new Map([[specName(requested), { ...resolved, pin: undefined }]]) : images,
  )
  const isReplaced = replacesTasks(before, kept)
  const next = withImageNames(kept, stored => {
    const { id = '', digest = '' } = pinnedIn(kept, stored) ?? {}
    const name = storedNames.keys().find(each => storedNames.get(each) === stored)
    return name !== undefined && isReplaced && id !== '' && digest === '' ? name : stored
  })
  const label = before.annotations?.labels[IMAGE_LABEL]
  if (imageOf(next) === imageOf(requested) || !next.annotations || label === undefined) return next
  const labels = { ...next.annotations.labels, [IMAGE_LABEL]: label }
  return { ...next, annotations: { ...next.annotations, labels } }
}

function pinnedIn(spec: ServiceSpec, name: string): ImageVersion | undefined {
  const container = spec.task?.container
  return name === imageOf(spec) ? versionOf(container) : otherImagePin(container, name)
}

// Lists the images that a prune must keep, so that a rollback works without a registry, or after
// the registry has deleted the image.
import type { ImageVersion, ListRetainedImagesResponse } from '../../../proto/index.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import {
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
} from '../../../services/docker/images/version.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import type { ControlDeps } from '../deps.ts'

export async function listRetainedImages({
  store,
}: ControlDeps): Promise<ListRetainedImagesResponse> {
  const [services, revisions] = store.view(tx => [tx.list('service'), tx.list('revision')] as const)
  const containers = [
    ...services.flatMap(retainedSpecs),
    ...revisions.flatMap(({ spec, stack }) => [spec, ...(stack?.services ?? [])]),
  ].flatMap(spec => spec?.task?.container ?? [])
  const references = new Set(
    containers.flatMap(each => [referenceOf(each), ...each.mounts.map(({ source }) => source)]),
  )
  const recorded = services
    .flatMap(({ images }) => images)
    .flatMap(({ reference, version }) => (version && references.has(reference) ? [version] : []))
  const pinned = [...containers, ...containers.flatMap(mountedImageSpecs)].map(versionOf)
  const versions = [...pinned, ...recorded].filter(isKnownVersion)
  return { versions: [...new Map(versions.map(each => [keyOf(each), each])).values()] }
}

const keyOf = ({ id, digest, content }: ImageVersion): string => `${id} ${digest} ${content}`

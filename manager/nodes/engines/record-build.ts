// A build's fingerprint may omit its health check, which only the original image can then supply.
// @see docs/design/images.md#versions
import type { RecordedImage, Service } from '../../../proto/index.ts'
import {
  type InspectedImage,
  contentOf,
  exactContentOf,
  inspectedPlatform,
  oldEngineContentOf,
} from '../../../services/docker/images/content.ts'
import type { FoundImage } from '../../../services/docker/images/holders.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import { versionOf } from '../../../services/docker/images/version.ts'
import { withRecordedImages } from '../../../services/image/recorded-images.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import type { ReadTx, Store, Tx } from '../../state/store/types.ts'

/**
 * Records the exact fingerprints of a build in every service that knows it by a loose one.
 * @returns whether a node has the original
 */
export async function recordBuild(
  store: Pick<Store, 'view'>,
  write: (change: (tx: Tx) => void) => Promise<void>,
  id: string,
  found: readonly FoundImage[],
): Promise<boolean> {
  const reports = found
    .flatMap(({ json }) => (json as InspectedImage | undefined) ?? [])
    .filter(({ Id }) => Id === id)
  const original =
    reports.find(each => exactContentOf(each) !== oldEngineContentOf(each)) ?? reports[0]
  if (!original) return false
  if (store.view(tx => changedServices(tx, original)).length > 0)
    await write(tx => {
      for (const service of changedServices(tx, original)) tx.update('service', service)
    })
  return true
}

function changedServices(tx: ReadTx, original: InspectedImage): readonly Service[] {
  const content = contentOf(original)
  if (content === '') return []
  const { architecture } = inspectedPlatform(original)
  const exact = {
    exactContent: exactContentOf(original),
    oldEngineContent: oldEngineContentOf(original),
  }
  const isLoose = ({ version, exactContent }: RecordedImage): boolean =>
    !exactContent && version?.content === content && version.id === original.Id && !version.digest
  const revisions = Map.groupBy(tx.list('revision'), ({ serviceId }) => serviceId)
  return tx.list('service').flatMap(service => {
    if (service.rollout?.hookOf) return []
    const earlier = revisions.get(service.id)?.map(({ spec }) => spec) ?? []
    const pinned = [...retainedSpecs(service), ...earlier]
      .map(spec => spec?.task?.container)
      .map(each => ({ reference: referenceOf(each), architecture, version: versionOf(each) }))
    const { images } = withRecordedImages(service, pinned.filter(isLoose))
    if (!images.some(isLoose)) return []
    return {
      ...service,
      images: images.map(each => (isLoose(each) ? { ...each, ...exact } : each)),
    }
  })
}

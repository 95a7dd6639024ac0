// Twins are builds that differ only in their health check, which a stored fingerprint may omit.
// @see docs/design/images.md#versions
import type { RecordedImage, Service } from '../../../proto/index.ts'
import {
  type InspectedImage,
  exactContentOf,
  inspectedPlatform,
} from '../../../services/docker/images/content.ts'
import type { FoundImage } from '../../../services/docker/images/holders.ts'
import { referenceOf, versionOf } from '../../../services/docker/images/version.ts'
import { retainedSpecs } from '../../../services/model/working-revision.ts'
import type { NodeImage } from '../../nodes/engines/choose-image.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { revisionsOf } from './image-history.ts'

export type StoredVersion = Pick<RecordedImage, 'reference' | 'version'>

/** Returns the service's other builds whose fingerprints the image would match. */
export function possibleTwins(
  tx: ReadTx,
  service: Service,
  { pin }: NodeImage,
): readonly StoredVersion[] {
  const specs = [...retainedSpecs(service), ...revisionsOf(tx, service).map(({ spec }) => spec)]
  const pinned = specs
    .map(spec => spec?.task?.container)
    .map(container => ({ reference: referenceOf(container), version: versionOf(container) }))
  return [...pinned, ...service.images].filter(
    ({ version }) =>
      version?.content &&
      version.content === pin.buildContent &&
      version.id !== pin.id &&
      version.digest === '',
  )
}

/** Returns the exact versions of the twins, which a rollback may not be able to look up later. */
export async function twinRecords(
  candidates: readonly StoredVersion[],
  { exactContent }: NodeImage,
  inspect: (id: string) => Promise<readonly FoundImage[]>,
): Promise<readonly RecordedImage[]> {
  const records = candidates.map(async ({ reference, version }) => {
    const id = version?.id ?? ''
    const copies = (await inspect(id)).flatMap(({ json }) => (json ? [json as InspectedImage] : []))
    const [original] = copies
    if (!original || copies.some(copy => exactContentOf(copy) === exactContent)) return []
    const { architecture } = inspectedPlatform(original)
    const exact = { id, content: exactContentOf(original), digest: '' }
    return [{ reference, architecture, version: exact }]
  })
  return (await Promise.all(records)).flat()
}

// Twins are builds that differ only in their health check, which a stored fingerprint may omit.
// @see docs/design/images.md#versions
import type { RecordedImage, Service } from '../../../proto/index.ts'
import {
  type InspectedImage,
  builtContentOf,
  contentOf,
  exactContentOf,
  inspectedPlatform,
  mayMatchContent,
} from '../../../services/docker/images/content.ts'
import type { FoundImage } from '../../../services/docker/images/holders.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import { versionOf } from '../../../services/docker/images/version.ts'
import { recordedContents } from '../../../services/image/recorded-images.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import type { NodeImage } from '../../nodes/engines/choose-image.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { findCopies } from '../../nodes/engines/locate-image.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { pinnedAtMs, revisionsOf } from './image-history.ts'

type TwinDeps = AgentStreamDeps & { readonly store: Store }
type Inspect = (id: string) => Promise<readonly FoundImage[]>
type StoredVersion = Pick<RecordedImage, 'reference' | 'version'>

/** Returns the service's other builds whose fingerprints the image would match. */
function possibleTwins(tx: ReadTx, service: Service, { pin }: NodeImage): readonly StoredVersion[] {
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

/**
 * Returns the exact versions of similar builds, which a rollback may not be able to look up later,
 * and whether the image may differ from any of them.
 */
export async function compareWithHistory(
  { store }: TwinDeps,
  service: Service,
  local: NodeImage,
  inspect: Inspect,
): Promise<{ readonly records: readonly RecordedImage[]; readonly mayDiffer: boolean }> {
  const similar = await Promise.all(
    store
      .view(tx => possibleTwins(tx, service, local))
      .map(async ({ reference, version }) => {
        const copies = imagesIn(await inspect(version?.id ?? ''))
        const same = copies.find(copy => exactContentOf(copy) === local.exactContent)
        return { reference, same, original: same ?? copies[0] }
      }),
  )
  const records = similar.flatMap(({ reference, same, original }) => {
    // An old engine could not verify the exact version of a build with a start interval.
    if (!original || (same && builtContentOf(same) !== local.exactContent)) return []
    const version = { id: original.Id ?? '', content: exactContentOf(original), digest: '' }
    return [{ reference, architecture: inspectedPlatform(original).architecture, version }]
  })
  return { records, mayDiffer: similar.some(({ same }) => !same) }
}

/** Gives the image its exact fingerprint if its health check may be all that has changed. */
export async function distinguished(
  deps: TwinDeps,
  service: Service,
  local: NodeImage,
  inspect: Inspect,
): Promise<NodeImage> {
  const current = versionOf(service.spec?.task?.container)
  const { pin, exactContent: content } = local
  const exact = { ...local, pin: { ...pin, content, buildContent: content } }
  if (content === '' || current.id === pin.id) return local
  if (current.content === content) return exact
  if (!mayMatchContent(Number.parseInt(content, 10), current.content)) return local
  const isTwin = (copy: InspectedImage): boolean =>
    contentOf(copy) === pin.buildContent && exactContentOf(copy) !== content
  const originals = imagesIn(await inspect(current.id))
  if (originals.length > 0) return originals.every(isTwin) ? exact : local
  if (current.content !== pin.buildContent || current.digest !== '') return local
  const recorded = recordedContents(service, current.id)
  if (recorded.length > 0 && !recorded.includes(content)) return exact
  // An image that has not been tagged since is a copy from another kind of image store.
  if (local.namedAtMs <= deps.store.view(tx => pinnedAtMs(tx, service))) return local
  const { copies, isComplete } = await findCopies(deps, '', current, isTwin)
  // The containerd store gives even an identical build a new ID, and may discard the original.
  return copies.length === 0 && isComplete && local.origin !== 'built' ? local : exact
}

function imagesIn(found: readonly FoundImage[]): readonly InspectedImage[] {
  return found.flatMap(({ json }) => (json as InspectedImage | undefined) ?? [])
}

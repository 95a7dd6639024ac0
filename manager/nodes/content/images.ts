import type { ImageVersion } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { readBody } from '../../../runtime/read-body.ts'
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import {
  isRetainingName,
  newestImage,
  retainingName,
  tagPath,
} from '../../../services/docker/images/holders.ts'
import { errorIn } from '../../../services/docker/images/progress.ts'
import {
  findVersion,
  hasVersion,
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
} from '../../../services/docker/images/version.ts'
import { repositoryOf, shortName } from '../../../services/spec/image.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { inspectImageOnAllNodes, requestEngine } from '../engines/engine-query.ts'
import { exportPath } from '../engines/images.ts'
import { readerOf } from '../engines/locate-image.ts'
import { CONTENT_QUERY_MS, type ContentDeps, type StoredContent, callNode } from './content.ts'

const MAX_RESPONSE_BYTES = 64 * 1024

/** The image is exported by ID, because a deploy would mistake a tagged copy for a new build. */
export function imageContent(name: string, version: ImageVersion): StoredContent {
  return {
    kind: 'image',
    key: version.id,
    label: `image ${name}`,
    group: repositoryOf(name),
    canStore: () => true,
    async locate(deps, nodeId) {
      // A lookup by name would stop the node from collecting whichever image has that name.
      const { image } =
        (await findVersion(readerOf(deps, nodeId, CONTENT_QUERY_MS), '', version)) ?? {}
      return image && deps.store.view(tx => exportPath(tx, { nodeId, as: image.Id ?? '', image }))
    },
    retain: (deps, nodeId) => retainImage(deps, nodeId, version),
    async load(deps, nodeId, body, signal) {
      const call = { method: 'POST', path: '/images/load?quiet=1', body }
      const response = await readBody(callNode(deps, nodeId, call, signal), MAX_RESPONSE_BYTES)
      const error = errorIn(String(response))
      if (error !== undefined) throw new StatusError('Unavailable', error)
    },
  }
}

/** An image has one tag time for all its names, so one whose name is outdated gets no new tag. */
async function retainImage(
  deps: ContentDeps,
  nodeId: string,
  version: ImageVersion,
): Promise<void> {
  const { image } = (await findVersion(readerOf(deps, nodeId, CONTENT_QUERY_MS), '', version)) ?? {}
  const names = image?.RepoTags?.filter(name => !/[@<]/.test(name)) ?? []
  const [first] = names
  if (!image?.Id || first === undefined || names.some(isRetainingName)) return
  if (deps.store.view(tx => isSuperseded(tx, image, names))) return
  for (const name of names) {
    const found = await inspectImageOnAllNodes(deps, name)
    const peers = found.filter(
      ({ json }) => (json as InspectedImage | undefined)?.Architecture === image.Architecture,
    )
    if (!newestImage(name, peers).holders.some(({ id }) => id === image.Id)) return
  }
  const headers = { 'content-length': '0' }
  const request = { method: 'POST', path: tagPath(image.Id, retainingName(first)), headers }
  await requestEngine(deps, nodeId, request, CONTENT_QUERY_MS)
}

/** Whether services use the image's names only for other versions, whose builder may be down. */
function isSuperseded(tx: ReadTx, image: InspectedImage, names: readonly string[]): boolean {
  const users = tx
    .list('service')
    .flatMap(({ spec }) => spec?.task?.container ?? [])
    .flatMap(container => [container, ...mountedImageSpecs(container)])
    .filter(each => names.includes(shortName(each.image)) && isKnownVersion(versionOf(each)))
  return users.length > 0 && !users.some(each => hasVersion(each.image, image, versionOf(each)))
}

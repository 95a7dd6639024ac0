// Keeps the containerd store from discarding a build that a service uses. See retainingName().
import type { ImageVersion } from '../../../proto/index.ts'
import { type InspectedImage, hasContainerdStore } from '../../../services/docker/images/content.ts'
import {
  type ImageHolder,
  isRetainingName,
  newestImage,
  retainingName,
  tagPath,
} from '../../../services/docker/images/holders.ts'
import {
  NO_VERSION,
  findVersion,
  hasVersion,
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
} from '../../../services/docker/images/version.ts'
import { shortName } from '../../../services/spec/image.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import type { AgentStreamDeps } from '../dispatcher/streams.ts'
import { inspectImageOnAllNodes, requestEngine } from './engine-query.ts'
import { readerOf } from './locate-image.ts'

const QUERY_MS = 5_000

type RetentionDeps = AgentStreamDeps & { readonly store: Pick<Store, 'view'> }

/**
 * Call this after storing a use of the builds and before responding, because the next build may
 * follow immediately. After a failure, the `content-copies` loop tries again.
 */
export async function retainBuilds(
  deps: RetentionDeps,
  builds: readonly ImageHolder[],
): Promise<void> {
  await Promise.allSettled(
    builds
      .filter(({ nodeId }) => deps.store.view(tx => hasContainerdStore(tx.get('node', nodeId))))
      .map(({ nodeId, id }) => retainImage(deps, nodeId, { ...NO_VERSION, id })),
  )
}

/** An image has one tag time for all its names, so one whose name is outdated gets no new tag. */
export async function retainImage(
  deps: RetentionDeps,
  nodeId: string,
  version: ImageVersion,
): Promise<void> {
  const { image } = (await findVersion(readerOf(deps, nodeId, QUERY_MS), '', version)) ?? {}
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
  await requestEngine(deps, nodeId, request, QUERY_MS)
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

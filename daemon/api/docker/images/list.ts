// Implements `docker images`. Lists each image in the cluster once, and shows each tag only on the
// image that it currently refers to.
import { SetMap } from '../../../../runtime/collections.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { newestImage } from '../../../../services/docker/images/holders.ts'
import { imagesOf, mergeImages } from '../../../../services/docker/merge.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { type HttpResponse, okList } from '../../http/response.ts'
import {
  type NodeResponse,
  requestAllNodes,
  unresponsiveHeader,
  withoutErrors,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { withShownIds } from './ids.ts'
import { imageOnNodes } from './name.ts'

export async function listImages(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const path = `/images/json?${call.query.toString()}`
  const { responses, silent } = withoutErrors(await requestAllNodes(backend, call, path))
  const shown = await withShownIds(backend, call, responses, ['Id'])
  const named = await withoutOldNames(backend, call, shown)
  const images = mergeImages(named.map(({ node, json }) => imagesOf(nodeName(node), json)))
  return { ...okList(images), headers: unresponsiveHeader(silent) }
}

const rowsOf = ({ json }: NodeResponse): readonly Json[] => json as readonly Json[]
const tagsOf = (row: Json): readonly string[] => (row['RepoTags'] ?? []) as readonly string[]

/**
 * If a tag refers to different images on different nodes, lists the tag only on the newest image.
 */
async function withoutOldNames(
  backend: Backend,
  call: DockerApiCall,
  responses: readonly NodeResponse[],
): Promise<readonly NodeResponse[]> {
  const ids = new SetMap<unknown>()
  for (const row of responses.flatMap(rowsOf))
    for (const tag of tagsOf(row)) ids.add(tag, row['Id'])
  const ambiguous = [...ids].filter(([tag, { size }]) => size > 1 && !tag.startsWith('<none>'))
  if (ambiguous.length === 0) return responses
  const old = new Set<string>()
  for (const [tag] of ambiguous) {
    const images = await imageOnNodes(backend, call, tag)
    for (const { nodeId } of newestImage(tag, images).stale) old.add(`${nodeId} ${tag}`)
  }
  return responses.map(response => ({
    ...response,
    json: rowsOf(response).map(row => {
      const tags = tagsOf(row).filter(tag => !old.has(`${response.node.id} ${tag}`))
      return tags.length === tagsOf(row).length ? row : { ...row, RepoTags: tags }
    }),
  }))
}

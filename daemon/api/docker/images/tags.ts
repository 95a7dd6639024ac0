// Makes a name refer, across the cluster, to the image that it was last given to.
// @see docs/design/images.md#image-names
import type { Node } from '../../../../proto/index.ts'
import { StatusError, messageOf } from '../../../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../../../runtime/json.ts'
import { builderNode } from '../../../../services/docker/images/builder.ts'
import {
  type InspectedImage,
  contentOf,
  isImage,
} from '../../../../services/docker/images/content.ts'
import { namedAtMs, newestImage, tagPath } from '../../../../services/docker/images/holders.ts'
import { type ProgressLine, errorOf } from '../../../../services/docker/images/progress.ts'
import { isImageReference, shortName } from '../../../../services/spec/image.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { errorOfResponse, requestNode, withQuery } from '../engines/request.ts'
import { copyImage } from './copy.ts'
import { type ImageOnNode, imageOnNodes } from './name.ts'

const LIMIT_MS = 60_000
const POST = { method: 'POST', limitMs: LIMIT_MS }
/** Longer lines of a response are passed on without being understood. */
const MAX_LINE_CHARACTERS = 1_048_576

const imageOf = ({ json }: { readonly json: unknown }): InspectedImage => asObject(json)

/** Returns the name in the `repo` and `tag` parameters, or an empty string. */
export function requestedName(call: DockerApiCall): string {
  const [repository, tag] = [call.text('repo'), call.text('tag')]
  return repository === '' || tag === ''
    ? repository
    : `${repository.replace(/:[^:/]*$/, '')}:${tag}`
}

/**
 * Makes names that a node's engine has just assigned take precedence over those on other nodes.
 * @param id if set, names that refer to another image on the node are skipped
 */
export async function publishNames(
  backend: Backend,
  call: DockerApiCall,
  node: Node,
  names: readonly string[],
  id?: string,
): Promise<void> {
  const inspect = async (name: string): Promise<InspectedImage> =>
    imageOf(await requestNode(backend, call, node, `/images/${name}/json`, { limitMs: LIMIT_MS }))
  for (const name of names.filter(each => isImageReference(each) && !each.includes('@'))) {
    const { Id: ownId } = await inspect(name)
    if (ownId === undefined || ownId !== (id ?? ownId)) continue
    // A load, or a BuildKit build on an old engine, records no tag time.
    const tagged = await requestNode(backend, call, node, tagPath(name, name), POST)
    if (tagged.status !== 201) throw errorOfResponse(tagged)
    const own = await inspect(name)
    const builder = builderNode((await backend.control.listNodes({})).nodes)
    for (const other of await imageOnNodes(backend, call, name)) {
      const image = imageOf(other)
      if (other.nodeId === node.id || image.Architecture !== own.Architecture) continue
      if (isImage(image, ownId, contentOf(own))) continue
      // Removing the name instead could delete an image that a rollback needs.
      if (other.nodeId === builder?.id || namedAtMs(image) >= namedAtMs(own))
        await copyImage(backend, call, name, node, other.node)
    }
  }
}

/**
 * Publishes the names of a successful build, load or import before its response ends.
 * @param names if undefined, the names that the response reports as loaded
 */
export function publishingNames(
  backend: Backend,
  call: DockerApiCall,
  node: Node,
  response: HttpResponse,
  names?: readonly string[],
): HttpResponse {
  if (response.status !== 200 || !('stream' in response)) return response
  const { stream } = response
  async function* relayed(): AsyncGenerator<Uint8Array, void, undefined> {
    const loaded: string[] = []
    let [rest, hasFailed] = ['', false]
    for await (const chunk of stream) {
      const texts = (rest + Buffer.from(chunk).toString('utf8')).split('\n')
      rest = (texts.pop() ?? '').slice(-MAX_LINE_CHARACTERS)
      for (const text of texts) {
        const line: ProgressLine = asObject(tryParseJson(text))
        hasFailed ||= errorOf(line) !== undefined
        const name = names ? undefined : /^Loaded image: (\S+)/.exec(line.stream ?? text)?.[1]
        if (name) loaded.push(name)
      }
      yield chunk
    }
    try {
      await publishNames(backend, call, node, names && !hasFailed ? names : loaded)
    } catch (error) {
      const message = `failed to update the image name on other nodes: ${messageOf(error)}`
      yield Buffer.from(`${JSON.stringify({ errorDetail: { message }, error: message })}\r\n`)
    }
  }
  const { 'content-length': _length, ...headers } = response.headers ?? {}
  return { ...response, headers, stream: relayed() }
}

/** Implements `docker tag` on the nodes that have the image to which the source refers. */
export async function tagImage(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const name = requestedName(call)
  const found = await imageOnNodes(backend, call, call.id, LIMIT_MS)
  const holders = found.filter(each => !isOutdated(call.id, each, found))
  // An engine has one tag time for all names of an image, so a tag would revive its outdated names.
  const otherNames = new Set(holders.flatMap(each => imageOf(each).RepoTags ?? []))
  for (const each of [name, call.id]) otherNames.delete(shortName(each))
  const outdated = await Promise.all(
    [...otherNames].map(async other => {
      const named = await imageOnNodes(backend, call, other)
      const copies = newestImage(other, named).isFromRegistry ? [] : named
      return copies.filter(each => isOutdated(other, each, named)).map(copy => ({ other, copy }))
    }),
  )
  const path = withQuery(`/images/${call.id}/tag`, call.query)
  await Promise.all(
    holders.map(async holder => {
      const response = await requestNode(backend, call, holder.node, path, POST)
      if (response.status !== 201) throw errorOfResponse(response)
      // Without a repository, the engine adds no name, and the outdated one may be the last.
      if (name === '') return
      for (const { other, copy } of outdated.flat())
        if (copy.nodeId === holder.nodeId && imageOf(copy).Id === imageOf(holder).Id)
          await requestNode(backend, call, holder.node, `/images/${other}?noprune=1`, {
            method: 'DELETE',
            limitMs: LIMIT_MS,
          })
    }),
  )
  const [newest] = holders.toSorted((a, b) => namedAtMs(imageOf(b)) - namedAtMs(imageOf(a)))
  if (!newest) throw new StatusError('NotFound', `No such image: ${call.id.slice(0, 200)}`)
  await publishNames(backend, call, newest.node, [name])
  return { status: 201 }
}

/** Each architecture can have its own image with a name. */
function isOutdated(name: string, copy: ImageOnNode, found: readonly ImageOnNode[]): boolean {
  const peers = found.filter(each => imageOf(each).Architecture === imageOf(copy).Architecture)
  return newestImage(name, peers).stale.some(({ nodeId }) => nodeId === copy.nodeId)
}

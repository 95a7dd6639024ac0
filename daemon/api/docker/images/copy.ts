import type { Node } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import {
  type InspectedImage,
  contentOf,
  hasContainerdStore,
  isCopyOf,
} from '../../../../services/docker/images/content.ts'
import { namedAtMs, tagPath } from '../../../../services/docker/images/holders.ts'
import { copyUnderName, isName, loadedId } from '../../../../services/docker/images/named-copy.ts'
import { errorIn } from '../../../../services/docker/images/progress.ts'
import {
  errorOfResponse,
  findOnNodes,
  pathAt,
  requestNode,
  type EngineRequestContext,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'

const LIMIT = { limitMs: 60_000 }

/** Copies the image that a name or an ID refers to, or a build that takes the name meanwhile. */
export async function copyImage(
  backend: Backend,
  call: EngineRequestContext,
  name: string,
  from: Node,
  to: Node,
): Promise<void> {
  if (!hasContainerdStore(to)) {
    await streamImage(backend, call, name, from, to)
    return
  }
  const path = `/images/${name}/json`
  const imageOn = async (node: Node): Promise<InspectedImage> =>
    asObject((await requestNode(backend, call, node, path, LIMIT)).json)
  const namedElsewhere = async (): Promise<readonly { node: Node; image: InspectedImage }[]> =>
    (await findOnNodes(backend, call, path))
      .filter(({ node }) => node.id !== to.id)
      .map(({ node, json }) => ({ node, image: asObject(json) }))
  let before = await namedElsewhere()
  let source = { node: from, image: await imageOn(from) }
  await copyUnderName(name, {
    async load() {
      const { Id: id } = source.image
      if (id && isName(name, id)) return streamImage(backend, call, id, source.node, to)
      await streamImage(backend, call, name, source.node, to)
      return ''
    },
    async isCurrent() {
      const now = await namedElsewhere()
      // The source need not have the latest tag time, so only a change counts.
      const moved = now.find(({ node, image }) => {
        const earlier = before.find(each => each.node.id === node.id)?.image
        const isNew = earlier ? earlier.Id !== image.Id : namedAtMs(image) > namedAtMs(source.image)
        const isSame =
          image.Id === source.image.Id || (contentOf(image) !== '' && isCopyOf(image, source.image))
        return isNew && !isSame && image.Architecture === source.image.Architecture
      })
      before = now
      source = moved ?? source
      return !moved
    },
    namedId: async () => (await imageOn(to)).Id,
    async tag(id) {
      const options = { ...LIMIT, method: 'POST' }
      const response = await requestNode(backend, call, to, tagPath(id, name), options)
      if (response.status !== 201) throw errorOfResponse(response)
    },
  })
}

/**
 * Streams an image from one node to another, with backpressure.
 * @returns its ID on the target, or '' if it has arrived with a name
 * @throws StatusError Unavailable with the engine's error message
 */
async function streamImage(
  { engines }: Backend,
  { version, signal }: EngineRequestContext,
  image: string,
  from: Node,
  to: Node,
): Promise<string> {
  const saved = await engines.call(
    from.id,
    { method: 'GET', path: pathAt(from, version, `/images/${image}/get`), headers: {} },
    signal,
  )
  const path = `${pathAt(to, version, '/images/load')}?quiet=1`
  const headers = { 'content-type': 'application/x-tar' }
  const loaded = await engines.call(to.id, { method: 'POST', path, headers }, signal, saved.output)
  let output = ''
  for await (const chunk of loaded.output)
    output += Buffer.from(chunk as Uint8Array).toString('utf8')
  const error = errorIn(output)
  if (saved.status !== 200 || loaded.status !== 200 || error !== undefined)
    throw new StatusError(
      'Unavailable',
      error ?? `Docker Engine on the target node returned HTTP ${loaded.status}`,
    )
  return loadedId(output)
}

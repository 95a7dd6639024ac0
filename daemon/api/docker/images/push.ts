// Implements `skein image push`, which copies an image in advance to the nodes that do not have it,
// without using a registry.
import type { Node } from '../../../../proto/index.ts'
import { StatusError, messageOf } from '../../../../runtime/errors.ts'
import { newestImage } from '../../../../services/docker/images/holders.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { copyImage } from './copy.ts'
import { untagStaleImages, imageOnNodes } from './name.ts'
import { selectedNodes } from './nodes.ts'

/** One line of output, which reports the result for one node. */
interface Line {
  readonly node: string
  readonly status: string
  readonly error?: string
}

/**
 * Streams one JSON line per node as each copy finishes. The repeatable `node` query parameter
 * selects the nodes. The default is all nodes that are up.
 * @throws StatusError NotFound if the image or a node does not exist
 */
export async function pushImage(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  await untagStaleImages(backend, call, call.id)
  const wanted = await selectedNodes(backend, call)
  const having = (await imageOnNodes(backend, call, call.id)).map(({ node }) => node)
  return { status: 200, type: 'application/json', stream: lines(backend, call, wanted, having) }
}

/** Copies the image to one node at a time, rotating among the source nodes that already have it. */
async function* lines(
  backend: Backend,
  call: DockerApiCall,
  wanted: readonly Node[],
  having: readonly Node[],
): AsyncGenerator<Uint8Array, void, undefined> {
  for (const [turn, node] of wanted.entries()) {
    if (having.some(({ id }) => id === node.id)) {
      yield jsonLine({ node: nodeName(node), status: 'already present' })
      continue
    }
    try {
      // A build may have taken the name since the previous copy.
      const found = await imageOnNodes(backend, call, call.id)
      const { holders } = newestImage(call.id, found)
      const source = found.find(
        ({ nodeId }) => nodeId === holders[turn % holders.length]?.nodeId,
      )?.node
      if (!source) throw new StatusError('NotFound', `no available node has image ${call.id}`)
      await copyImage(backend, call, call.id, source, node)
      yield jsonLine({ node: nodeName(node), status: `copied from ${nodeName(source)}` })
    } catch (error) {
      yield jsonLine({ node: nodeName(node), status: 'failed', error: messageOf(error) })
    }
  }
}

const jsonLine = (line: Line): Uint8Array => Buffer.from(`${JSON.stringify(line)}\n`)

// Images are stored by the engines. Lists are merged, a pull runs on every node, and a request for
// a single image is forwarded to a node that has it.
import { StatusError } from '../../../../runtime/errors.ts'
import { newestImage } from '../../../../services/docker/images/holders.ts'
import { type HttpResponse, okList } from '../../http/response.ts'
import { Router } from '../../http/router.ts'
import {
  requestAllNodes,
  requestNode,
  distinct,
  type NodeResponse,
  errorOfResponse,
  withQuery,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import { Builder, buildRoutes } from './build.ts'
import type { DockerApiCall } from '../call.ts'
import { copyImage } from './copy.ts'
import { forward } from '../engines/forward.ts'
import { idsElsewhere, shownIds } from './ids.ts'
import { listImages } from './list.ts'
import { imageOnNodes } from './name.ts'
import { pullEverywhere } from './pull.ts'
import { pushImage } from './push.ts'
import { listUnusedImages, pruneImages } from './prune.ts'
import { requestedName, tagImage } from './tags.ts'
import { type DockerRoute, route } from '../router.ts'
import { disabledInDrill } from '../../../../services/node/drill.ts'

/** Timeout for a node to remove an image. */
const LIMIT_MS = 60_000

export function imageRoutes(
  backend: Backend,
  containers: readonly DockerRoute[],
): readonly DockerRoute[] {
  const builder = new Builder(backend)
  const here = async (call: DockerApiCall, path: string): Promise<HttpResponse> => {
    const { node } = await backend.control.getNode({ id: 'self' })
    if (!node) throw new StatusError('Unavailable', 'this node is not registered in the cluster')
    return forward(backend, call, node, path)
  }
  const onOne = async (
    call: DockerApiCall,
    action: string,
    name = call.id,
  ): Promise<HttpResponse> => {
    const [newest] = await nodesWithNewest(backend, call, name)
    if (!newest) throw missing(name)
    return forward(backend, call, newest.node, `/images/${call.id}/${action}`)
  }
  return [
    route('GET', '/images/json', call => listImages(backend, call)),
    route('POST', '/images/create', call => {
      // For `docker import`, create the image on the builder node, where builds look for their base
      // images.
      if (call.text('fromSrc') !== '')
        return builder.addImages(call, '/images/create', [requestedName(call)])
      return pullEverywhere(backend, call)
    }),
    route('POST', '/images/load', call => builder.addImages(call, '/images/load')),
    route('GET', '/images/search', call => here(call, '/images/search')),
    route('POST', '/auth', call => here(call, '/auth')),
    route('POST', '/images/prune', call => pruneImages(backend, call)),
    route('GET', '/_skein/images/unused', call => listUnusedImages(backend, call)),
    ...buildRoutes(backend, builder, new Router(containers)),
    route('GET', '/images/get', call => save(backend, call, builder)),
    route('GET', '/images/{id+}/json', call => inspect(backend, call, builder)),
    route('GET', '/images/{id+}/history', call => onOne(call, 'history')),
    route('GET', '/images/{id+}/get', call => onOne(call, 'get')),
    route('POST', '/images/{id+}/push', async call => {
      const { cluster } = await backend.control.getCluster({})
      if (cluster?.drill) throw disabledInDrill('pushes to a registry')
      // For a push, clients send the tag separately from the name.
      const tag = call.text('tag')
      return onOne(call, 'push', tag === '' ? call.id : `${call.id}:${tag}`)
    }),
    route('POST', '/images/{id+}/tag', call => tagImage(backend, call)),
    route('POST', '/_skein/images/{id+}/push', call => pushImage(backend, call)),
    route('DELETE', '/images/{id+}', call => remove(backend, call)),
  ]
}

/**
 * Resolves an image name to the image that it currently refers to, and returns the nodes that have
 * that image.
 */
async function nodesWithNewest(
  backend: Backend,
  call: DockerApiCall,
  image: string,
): Promise<readonly NodeResponse[]> {
  const found = await imageOnNodes(backend, call, image)
  const { holders } = newestImage(image, found)
  return found.filter(({ node }) => holders.some(({ nodeId }) => nodeId === node.id))
}

/**
 * Prefers the builder node, so that inspecting an image by name returns the same ID as the image
 * list.
 */
async function inspect(
  backend: Backend,
  call: DockerApiCall,
  builder: Builder,
): Promise<HttpResponse> {
  const having = await nodesWithNewest(backend, call, call.id)
  const node = await builder.node()
  const holder = having.find(each => each.node.id === node.id) ?? having[0]
  if (!holder) throw missing(call.id)
  const { Id: id = '' } = holder.json as { readonly Id?: string }
  const shown = await shownIds(backend, call).then(idOf => idOf(holder.node, id))
  return shown === id
    ? forward(backend, call, holder.node, `/images/${call.id}/json`)
    : forward(backend, call, node, `/images/${shown}/json`)
}

/**
 * Implements `docker save` for several images. The images are copied to the builder node, which
 * writes the archive.
 */
async function save(
  backend: Backend,
  call: DockerApiCall,
  builder: Builder,
): Promise<HttpResponse> {
  const names = call.query.getAll('names')
  const having = await Promise.all(names.map(name => nodesWithNewest(backend, call, name)))
  const missingName = names.find((_, i) => having[i]?.length === 0)
  if (missingName !== undefined) throw missing(missingName)
  const node = await builder.node()
  for (const [i, name] of names.entries()) {
    const nodes = (having[i] ?? []).map(each => each.node)
    const [source] = nodes
    if (source && !nodes.some(({ id }) => id === node.id))
      await copyImage(backend, call, name, source, node)
  }
  return forward(backend, call, node, '/images/get')
}

/** Removes an image from every node that has it. */
async function remove(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const elsewhere = await idsElsewhere(backend, call, call.id)
  const target = withQuery(`/images/${call.id}`, call.query)
  const { responses: answers } = await requestAllNodes(backend, call, target, {
    method: 'DELETE',
    limitMs: LIMIT_MS,
  })
  const failed = answers.find(({ status }) => status !== 200 && status !== 404)
  if (failed) throw errorOfResponse(failed)
  const removed = answers.filter(({ status }) => status === 200)
  if (removed.length === 0) throw missing(call.id)
  for (const { node, id } of elsewhere) {
    const path = `/images/${id}?${call.query.toString()}`
    const response = await requestNode(backend, call, node, path, { method: 'DELETE' })
    if (response.status !== 200 && response.status !== 404) throw errorOfResponse(response)
  }
  return okList(distinct(removed.flatMap(({ json }) => json as readonly object[])))
}

function missing(image: string): StatusError {
  return new StatusError('NotFound', `No such image: ${image.slice(0, 200)}`)
}

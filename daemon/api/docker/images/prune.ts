// Implements `docker image prune`. Images used by a stored service or stack revision are retained,
// so that a rollback works without a registry or after the registry has deleted the image.
import type { Node } from '../../../../proto/index.ts'
import { contentCreatedAt } from '../../../../services/docker/images/content.ts'
import type { UnusedImages } from '../../../../services/docker/images/unused.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { checkedPlanToken } from '../../../../services/stack/plan-token.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import {
  type NodeResponse,
  requestAllNodes,
  requestNode,
  withoutErrors,
} from '../engines/request.ts'
import { forwardPrune, pruneEach } from '../engines/prune.ts'

const MEASURE_LIMIT_MS = 30_000

export async function pruneImages(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const pins = await pinsOfRevisions(backend)
  // Engines have no transactions, so the plan can only be checked shortly before the prune.
  if (call.text('planToken') !== '') await planPrune(backend, call, pins)
  return pruneEach(backend, 'ImagesDeleted', (node, limitMs) =>
    pruneOthers(backend, call, pins, node, limitMs),
  )
}

/**
 * Lists, for each node, the images that `docker image prune --all` would remove. Sizes exclude
 * layers that are shared with other images.
 */
export async function listUnusedImages(
  backend: Backend,
  call: DockerApiCall,
): Promise<HttpResponse> {
  return { status: 200, json: await planPrune(backend, call, await pinsOfRevisions(backend)) }
}

/** @throws StatusError FailedPrecondition if the call has the token of another plan */
async function planPrune(backend: Backend, call: DockerApiCall, pins: Pins): Promise<UnusedImages> {
  const measured = await requestAllNodes(backend, call, '/system/df?type=image', {
    limitMs: MEASURE_LIMIT_MS,
  })
  const { responses, silent } = withoutErrors(measured)
  const images = responses.flatMap(({ node, json }) =>
    ((json as { readonly Images?: readonly MeasuredImage[] | null }).Images ?? [])
      .filter(image => image.Containers === 0 && !isPinned(image, pins))
      .map(image => ({
        id: image.Id,
        node: nodeName(node),
        tags: (image.RepoTags ?? []).filter(tag => !tag.startsWith('<none>')),
        bytes: image.Size - Math.max(0, image.SharedSize),
      })),
  )
  const dangling = call.filters(['dangling', 'label', 'label!', 'until']).of('dangling')
  const includesTagged = dangling.includes('false') || dangling.includes('0')
  const facts = images
    .filter(({ tags }) => includesTagged || tags.length === 0)
    .map(({ id, node, tags }) => [id, node, ...tags.toSorted()].join(' '))
  const request = { planToken: call.text('planToken') }
  const planToken = checkedPlanToken(request, 'the prune', facts.toSorted())
  return { images, warnings: silent.map(({ reason }) => reason), planToken }
}

/** The retained versions' fields. An image is pinned if it matches any of them. */
interface Pins {
  readonly isEmpty: boolean
  readonly ids: ReadonlySet<string>
  readonly digests: ReadonlySet<string>
  readonly createdAt: ReadonlySet<number>
}

async function pinsOfRevisions({ control }: Backend): Promise<Pins> {
  const { versions } = await control.listRetainedImages({})
  return {
    isEmpty: versions.length === 0,
    ids: new Set(versions.map(({ id }) => id)),
    digests: new Set(versions.flatMap(({ digest }) => digest || [])),
    createdAt: new Set(versions.flatMap(({ content }) => contentCreatedAt(content) ?? [])),
  }
}

/**
 * Prunes all images except the pinned ones. Engines never prune an image that a container uses, so
 * each pinned image gets a temporary container that is never started.
 */
async function pruneOthers(
  backend: Backend,
  call: DockerApiCall,
  pins: Pins,
  node: Node,
  limitMs: number,
): Promise<NodeResponse> {
  const request = (method: string, path: string, json?: object): Promise<NodeResponse> =>
    requestNode(backend, call, node, path, { method, json, limitMs })
  const listed = pins.isEmpty ? undefined : await request('GET', '/images/json')
  const images = Array.isArray(listed?.json) ? (listed.json as readonly Listed[]) : []
  const pinnedImages = images.filter(image => isPinned(image, pins))
  const holders = pinnedImages.map(
    ({ Id }) => `skein-keeps-${Id.replace(/^sha256:/, '').slice(0, 12)}`,
  )
  try {
    for (const [i, { Id }] of pinnedImages.entries())
      await request('POST', `/containers/create?name=${holders[i]}`, { Image: Id, Cmd: ['true'] })
    return await forwardPrune(backend, call, node, limitMs)
  } finally {
    // Do not use the client's signal, because the containers must be removed even if the client has
    // disconnected.
    const cleanup = { version: call.version, signal: new AbortController().signal }
    for (const holder of holders)
      await requestNode(backend, cleanup, node, `/containers/${holder}`, {
        method: 'DELETE',
        limitMs,
      })
  }
}

interface Listed {
  readonly Id: string
  readonly Created: number
  readonly RepoDigests?: readonly string[] | null
}

interface MeasuredImage extends Listed {
  readonly RepoTags?: readonly string[] | null
  readonly Containers: number
  readonly Size: number
  /** -1 if the engine did not compute it. */
  readonly SharedSize: number
}

/** Compares the digest and content too, because the ID differs between types of image store. */
function isPinned({ Id, Created, RepoDigests }: Listed, pins: Pins): boolean {
  if (pins.ids.has(Id) || pins.digests.has(Id) || pins.createdAt.has(Created)) return true
  return (RepoDigests ?? []).some(each => pins.digests.has(each.split('@').at(-1) ?? ''))
}

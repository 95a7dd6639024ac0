// Gives each image a single ID in API responses, even if the cluster's engines use different types
// of image store. Responses use the image's ID on the builder node.
import type { Node } from '../../../../proto/index.ts'
import { TimeSlicer } from '../../../../runtime/pace.ts'
import { builderNode } from '../../../../services/docker/images/builder.ts'
import {
  type InspectedImage,
  contentOf,
  hasContainerdStore,
  mayMatchContent,
} from '../../../../services/docker/images/content.ts'
import type { Json } from '../../../../services/docker/json.ts'
import {
  type NodeResponse,
  requestAllNodes,
  requestNode,
  isUp,
  type EngineRequestContext,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'

/** Returns the image ID that API responses should show for an image on the given node. */
export type ShownId = (node: Node, id: string) => Promise<string>

const sameId: ShownId = async (_node, id) => id

/** Whether some engines use the containerd image store and others use the classic store. */
export const hasBothStores = (nodes: readonly Node[]): boolean =>
  new Set(nodes.filter(isUp).map(hasContainerdStore)).size > 1

/**
 * Returns a function that maps engine-specific image IDs to the IDs shown to clients. No engine is
 * queried if all engines use the same type of image store.
 */
export async function shownIds(backend: Backend, call: EngineRequestContext): Promise<ShownId> {
  const { nodes } = await backend.control.listNodes({})
  const builder = builderNode(nodes)
  const isOther = (node: Node): boolean =>
    !!builder && hasContainerdStore(node) !== hasContainerdStore(builder)
  if (!builder || !hasBothStores(nodes)) return sameId

  const known = backend.knownImages
  const request = async (node: Node, path: string): Promise<unknown> => {
    const { status, json } = await requestNode(backend, call, node, path)
    return status === 200 ? json : undefined
  }
  const contentAt = (node: Node, id: string): Promise<string> =>
    known.get(`content ${id}`, async () =>
      contentOf(((await request(node, `/images/${id}/json`)) ?? {}) as InspectedImage),
    )
  let listed: Promise<unknown> | undefined
  const sameOnBuilder = async (content: string): Promise<string> => {
    listed ??= request(builder, '/images/json')
    const images = ((await listed) ?? []) as readonly { Id: string; Created: number }[]
    for (const { Id, Created } of images)
      if (mayMatchContent(Created, content) && (await contentAt(builder, Id)) === content) return Id
    return ''
  }
  return async (node, id) => {
    if (!id.startsWith('sha256:') || !isOther(node)) return id
    const same = await known.get(`shown ${id}`, async () => {
      const content = await contentAt(node, id)
      return content === '' ? '' : sameOnBuilder(content)
    })
    return same || id
  }
}

/**
 * Takes an image ID as shown to clients, and finds the nodes that store the same image under a
 * different ID.
 */
export async function idsElsewhere(
  backend: Backend,
  call: EngineRequestContext,
  id: string,
): Promise<readonly { readonly node: Node; readonly id: string }[]> {
  const { nodes } = await backend.control.listNodes({})
  if (!isImageId(id) || !hasBothStores(nodes)) return []
  const { responses } = await requestAllNodes(backend, call, '/images/json')
  const shown = await withShownIds(backend, call, responses, ['Id'])
  const wanted = id.startsWith('sha256:') ? id : `sha256:${id}`
  return shown.flatMap(({ node, json }, i) => {
    const ownRows = (responses[i]?.json ?? []) as readonly Json[]
    return (json as readonly Json[]).flatMap((row, at) => {
      const own = String(ownRows[at]?.['Id'])
      return own !== row['Id'] && String(row['Id']).startsWith(wanted) ? [{ node, id: own }] : []
    })
  })
}

/**
 * Whether the string could be an image ID or ID prefix. Engines with a different type of image
 * store do not recognize such an ID.
 */
export const isImageId = (image: string): boolean => /^(?:sha256:)?[0-9a-f]{4,64}$/.test(image)

/**
 * Replaces the engine-specific image IDs in the given fields with the IDs shown to clients. Each
 * node's response is an object or a list of objects.
 */
export async function withShownIds(
  backend: Backend,
  call: EngineRequestContext,
  responses: readonly NodeResponse[],
  fields: readonly string[],
): Promise<readonly NodeResponse[]> {
  const shown = await shownIds(backend, call)
  if (shown === sameId) return responses
  const changed = async (node: Node, object: Json): Promise<Json> => {
    const ids: Record<string, unknown> = {}
    for (const field of fields) {
      const id = object[field]
      if (typeof id === 'string') ids[field] = await shown(node, id)
    }
    return { ...object, ...ids }
  }
  const pace = new TimeSlicer(backend.clock)
  return Promise.all(
    responses.map(async response => {
      const { node, json } = response
      if (!Array.isArray(json)) return { ...response, json: await changed(node, json as Json) }
      const rows: Json[] = []
      for (const row of json as readonly Json[]) {
        rows.push(await changed(node, row))
        if (pace.isDue()) await pace.pause()
      }
      return { ...response, json: rows }
    }),
  )
}

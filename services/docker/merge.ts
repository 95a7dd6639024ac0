// Merges lists from several engines. This module performs no I/O.
import type { JsonObject } from '../../runtime/json.ts'

/**
 * Merges images by ID, combining their names and digests from all nodes. The result is sorted
 * newest first, as engines sort it.
 */
export function mergeImages(lists: readonly unknown[]): readonly JsonObject[] {
  const byId = Map.groupBy(lists.flatMap(objects), image => String(image['Id']))
  return [...byId.values()]
    .map(mergeImage)
    .toSorted((a, b) => Number(b['Created']) - Number(a['Created']))
}

/** Merges the entries that several nodes report for the same image. */
function mergeImage(entries: readonly JsonObject[]): JsonObject {
  const [first = {}] = entries
  if (entries.length === 1) return first
  const all = (field: string): readonly unknown[] => union(entries.map(entry => entry[field]))
  return {
    ...first,
    RepoTags: all('RepoTags'),
    RepoDigests: all('RepoDigests'),
    ...(first['Nodes'] !== undefined && { Nodes: all('Nodes') }),
    ...(first['Containers'] !== undefined && { Containers: containersOf(entries) }),
  }
}

/**
 * Returns the total number of containers that use an image. Engines report this count since API
 * 1.51. Returns -1 if no engine reports it.
 */
function containersOf(images: readonly JsonObject[]): number {
  const counts = images.map(image => Number(image['Containers'] ?? -1)).filter(count => count >= 0)
  return counts.length === 0 ? -1 : counts.reduce((sum, count) => sum + count, 0)
}

/** Returns the images in an engine's list, each annotated with the name of its node. */
export function imagesOf(host: string, list: unknown): readonly JsonObject[] {
  return objects(list).map(image => ({ ...image, Nodes: [host] }))
}

/**
 * Merges the volume lists of all nodes. Volumes with the same name on different nodes are separate
 * volumes.
 */
export function mergeVolumes(
  lists: readonly { readonly host?: string; readonly json: unknown }[],
): readonly JsonObject[] {
  return lists
    .flatMap(({ host, json }) =>
      objects((json as { Volumes?: unknown } | undefined)?.Volumes).map(volume => ({
        ...volume,
        ...(host !== undefined && {
          Status: { ...(volume['Status'] as object | null | undefined), node: host },
        }),
      })),
    )
    .toSorted((a, b) => compare(String(a.Name), String(b.Name)))
}

/**
 * Merges the `docker system df` responses of all engines. An image that is on several nodes is
 * listed once.
 */
export function mergeDiskUsage(responses: readonly unknown[]): JsonObject {
  const use = responses.map(response => (response ?? {}) as JsonObject)
  return {
    LayersSize: use.reduce((sum, each) => sum + Number(each['LayersSize'] ?? 0), 0),
    Images: mergeImages(use.map(each => each['Images'])),
    Containers: use.flatMap(each => objects(each['Containers'])),
    Volumes: use.flatMap(each => objects(each['Volumes'])),
    BuildCache: use.flatMap(each => objects(each['BuildCache'])),
  }
}

function objects(value: unknown): readonly (JsonObject & { readonly Name?: unknown })[] {
  return Array.isArray(value) ? (value as JsonObject[]) : []
}

/**
 * Combines lists of image names. Before API 1.43, engines report an untagged image as `<none>`,
 * which is dropped if another node has a name for the image.
 */
function union(lists: readonly unknown[]): readonly unknown[] {
  const all = [...new Set(lists.flatMap(each => (Array.isArray(each) ? (each as unknown[]) : [])))]
  const named = all.filter(name => !String(name).startsWith('<none>'))
  return named.length > 0 ? named : all
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

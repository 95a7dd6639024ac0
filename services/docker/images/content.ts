// Compares images by content. Graph drivers derive an image's id from its configuration,
// containerd's store from its manifest: in a cluster with both, one image has two ids. Pure.
import { createHash } from 'node:crypto'

/**
 * Storage drivers of engines that keep images in their own store. All others are snapshotters of
 * containerd.
 */
const GRAPH_DRIVERS = new Set([
  'aufs',
  'btrfs',
  'devicemapper',
  'fuse-overlayfs',
  'overlay',
  'overlay2',
  'vfs',
  'zfs',
])

/** Whether an engine with this storage driver keeps images in containerd's store. */
export const isContainerdStore = (storageDriver: string): boolean =>
  storageDriver !== '' && !GRAPH_DRIVERS.has(storageDriver)

/** The fields that are read from an engine's GET /images/{name}/json. */
export interface InspectedImage {
  readonly Id?: string
  readonly RepoTags?: readonly string[] | null
  readonly RepoDigests?: readonly string[] | null
  readonly Created?: string
  readonly Architecture?: string
  readonly Os?: string
  readonly RootFS?: { readonly Layers?: readonly string[] | null } | null
  readonly Config?: Readonly<Record<string, unknown>> | null
  readonly Metadata?: { readonly LastTagTime?: string } | null
}

/** Fields of an image's configuration that both kinds of store show. */
const CONFIG = [
  'User',
  'ExposedPorts',
  'Env',
  'Entrypoint',
  'Cmd',
  'Volumes',
  'WorkingDir',
  'Labels',
  'StopSignal',
] as const

/**
 * A text that is the same for the same image on every engine: its creation time in Unix seconds,
 * and a hash. Empty when the engine does not show the image's layers.
 */
export function contentOf(image: InspectedImage): string {
  const { Architecture, Os, RootFS, Config } = image
  // Containerd's store shows some pulled images without any of their configuration.
  if (!RootFS || (!RootFS.Layers?.length && !image.Created)) return ''
  const config = CONFIG.map(key => plain(Config?.[key]))
  const held = [image.Created ?? '', Os, Architecture, RootFS.Layers ?? [], config]
  const hash = createHash('sha256').update(JSON.stringify(held)).digest('hex')
  return `${createdAt(image.Created)}-${hash}`
}

/**
 * Whether an image in an engine's list may have this content. `created` is its time in Unix
 * seconds.
 */
export function mayHold(created: unknown, content: string): boolean {
  return content.startsWith(`${Number(created)}-`)
}

function createdAt(text = ''): number {
  return Math.floor((Date.parse(text) || 0) / 1_000)
}

/**
 * Normalises a value: engines omit empty fields or show them as null, and their keys have no order.
 */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? '' : value
  if (typeof value !== 'object' || value === null) return value ?? ''
  const entries = Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1))
  return entries.length === 0 ? '' : entries
}

/** Whether an engine's image has this id, or the same content under another id. */
export function isImage(image: InspectedImage, id: string, content: string): boolean {
  return image.Id === id || (content !== '' && contentOf(image) === content)
}

// Compares images by content. Graph drivers derive an image ID from the image's configuration,
// while the containerd store derives it from the manifest, so the same image has two IDs in a
// cluster that uses both. This module performs no I/O.
import { hash } from 'node:crypto'
import type { Node } from '../../../proto/index.ts'
import { asObject } from '../../../runtime/json.ts'
import { type ImagePlatform, platformOf } from '../../image/platform.ts'
import { normalPath } from '../../data/host-path.ts'

/** Docker Engine's classic storage drivers. Any other driver is a containerd snapshotter. */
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

/** Whether an engine with this storage driver uses the containerd image store. */
export const isContainerdStore = (storageDriver: string): boolean =>
  storageDriver !== '' && !GRAPH_DRIVERS.has(storageDriver)

export const hasContainerdStore = (node: Node | undefined): boolean =>
  isContainerdStore(node?.description?.engine?.storageDriver ?? '')

/** The fields that are read from an engine's GET /images/{name}/json. */
export interface InspectedImage {
  readonly Id?: string
  readonly RepoTags?: readonly string[] | null
  readonly RepoDigests?: readonly string[] | null
  readonly Created?: string
  readonly Architecture?: string
  readonly Variant?: string
  readonly Os?: string
  readonly RootFS?: { readonly Layers?: readonly string[] | null } | null
  readonly Config?: Readonly<Record<string, unknown>> | null
  readonly GraphDriver?: { readonly Name?: string } | null
  /** Only the containerd image store reports this. */
  readonly Descriptor?: object | null
  readonly Metadata?: { readonly LastTagTime?: string } | null
  /** See withFingerprints(). */
  readonly Fingerprints?: { readonly Content: string; readonly Exact: string }
}

/** Adds the fingerprints to a response whose values will be hidden, and no longer yield them. */
export function withFingerprints(image: InspectedImage): InspectedImage {
  return { ...image, Fingerprints: { Content: contentOf(image), Exact: exactContentOf(image) } }
}

/** Returns the paths that the image declares with VOLUME. */
export function volumeTargetsOf(image: InspectedImage | undefined): readonly string[] {
  return Object.keys(image?.Config?.['Volumes'] ?? {}).map(normalPath)
}

export function inspectedPlatform({ Os, Architecture, Variant }: InspectedImage): ImagePlatform {
  return platformOf(Os, Architecture, Variant)
}

/**
 * Image configuration fields that are reported by both the classic image store and the containerd
 * image store.
 */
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
 * Returns a fingerprint that is the same for an image on every engine: its creation time in Unix
 * seconds, followed by a hash. Returns an empty string if the engine does not report the image's
 * layers.
 */
export function contentOf(image: InspectedImage): string {
  if (image.Fingerprints) return image.Fingerprints.Content
  const { Architecture, Os, RootFS, Config } = image
  // The containerd store reports some pulled images without any configuration.
  if (!RootFS || (!RootFS.Layers?.length && !image.Created)) return ''
  const config = CONFIG.map(key => plain(Config?.[key]))
  const contentFields = [image.Created ?? '', Os, Architecture, RootFS.Layers ?? [], config]
  const digest = hash('sha256', JSON.stringify(contentFields))
  return `${createdAt(image.Created)}-${digest}`
}

/**
 * Like contentOf(), but also covers the health check. It identifies copies of a registry image,
 * because an image that only adds a HEALTHCHECK instruction must not be accepted for a digest.
 * contentOf() cannot be extended, because stored specs and other nodes use its results.
 */
export function exactContentOf(image: InspectedImage): string {
  if (image.Fingerprints) return image.Fingerprints.Exact
  const content = contentOf(image)
  if (content === '') return ''
  const fields = [content, plain(image.Config?.['Healthcheck']), plain(image.Config?.['Shell'])]
  const digest = hash('sha256', JSON.stringify(fields))
  return `${createdAt(image.Created)}-${digest}`
}

/** Returns a build's fingerprint. Engines before 25 omit a health check's start interval. */
export function builtContentOf(image: InspectedImage): string {
  const isPortable = !asObject(image.Config?.['Healthcheck'])['StartInterval']
  return isPortable ? exactContentOf(image) : contentOf(image)
}

/** Whether the image has this fingerprint, but may still have another health check. */
export function isLooseMatch(image: InspectedImage, id: string, content: string): boolean {
  return image.Id !== id && content !== '' && contentOf(image) === content
}

/** Whether an image is the original, as this or an engine before 25 reports it. */
export function isCopyOf(image: InspectedImage, original: InspectedImage): boolean {
  return [exactContentOf(original), oldEngineContentOf(original)].includes(exactContentOf(image))
}

/** Returns the exact fingerprint that the image has on an engine before 25. */
export function oldEngineContentOf(image: InspectedImage): string {
  const { StartInterval: _omitted, ...Healthcheck } = asObject(image.Config?.['Healthcheck'])
  return exactContentOf({ ...image, Config: { ...image.Config, Healthcheck } })
}

/**
 * Whether an entry in an engine's image list could match this content fingerprint. `created` is the
 * image's creation time in Unix seconds.
 */
export function mayMatchContent(created: unknown, content: string): boolean {
  return contentCreatedAt(content) === Number(created)
}

/** Returns the creation time that a content fingerprint starts with, in Unix seconds. */
export function contentCreatedAt(content: string): number | undefined {
  const seconds = /^(-?\d+)-/.exec(content)?.[1]
  return seconds === undefined ? undefined : Number(seconds)
}

function createdAt(text = ''): number {
  return Math.floor((Date.parse(text) || 0) / 1_000)
}

/**
 * Normalizes a value for comparison. Engines may omit empty fields or report them as null, and the
 * key order is unspecified.
 */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? '' : value
  if (typeof value !== 'object' || value === null) return value ?? ''
  const entries = Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1))
  return entries.length === 0 ? '' : entries
}

/** Whether an engine's image has this ID, or has the same content under a different ID. */
export function isImage(image: InspectedImage, id: string, content: string): boolean {
  return (
    image.Id === id ||
    (content !== '' && [contentOf(image), exactContentOf(image)].includes(content))
  )
}

// Decides which nodes can run an image. A platform is written as `os/architecture[/variant]`.
// @see docs/design/images.md#platforms
import type { Node, NodeDescription, TaskSpec } from '../../proto/index.ts'

/** Names that uname and distributions use, mapped to the names that images use. */
const ALIASES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    x86_64: 'amd64',
    'x86-64': 'amd64',
    aarch64: 'arm64',
    i386: '386',
    i486: '386',
    i586: '386',
    i686: '386',
    armhf: 'arm/v7',
    armel: 'arm/v6',
    loongarch64: 'loong64',
  }),
)
/** The 32-bit architecture that a 64-bit engine also selects from a multi-platform image. */
const ALSO_RUNS: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' }
const SYSTEMS = new Set(['linux', 'windows'])

/** An empty field matches any value. */
export interface ImagePlatform {
  readonly os: string
  readonly architecture: string
  /** Set only for 32-bit ARM, because nodes do not report the level of other processors. */
  readonly variant: string
}

/** Normalizes the platform of a node or an image. */
export function platformOf(os = '', name = '', given = ''): ImagePlatform {
  const lower = name.toLowerCase()
  const alias = ALIASES.get(lower) ?? lower.replace(/^arm(v\d)\w*$/, 'arm/$1')
  const [architecture = '', variant = given] = alias.split('/')
  return {
    os,
    architecture,
    variant: architecture === 'arm' ? variant.replace(/^(?=\d)/, 'v') : '',
  }
}

/** Parses a platform. As in Docker, a single word is an operating system or an architecture. */
export function parsePlatform(text: string): ImagePlatform {
  const [first = '', architecture, variant] = text.split('/')
  return architecture === undefined && !SYSTEMS.has(first)
    ? platformOf('', first)
    : platformOf(first, architecture, variant)
}

export function platformText({ os, architecture, variant }: ImagePlatform): string {
  return [os, architecture, variant].filter(part => part !== '').join('/')
}

/** Converts an architecture name from uname to the name used by images and Go. */
export function imageArchitecture(architecture: string): string {
  return platformOf('', architecture).architecture
}

export function nodePlatform(node: NodeDescription | null | undefined): ImagePlatform {
  return platformOf(node?.platform?.os, node?.platform?.architecture)
}

/** Whether a processor of the `host` platform runs the image without emulation. */
export function runsNatively(host: ImagePlatform, image: ImagePlatform): boolean {
  if (host.os !== '' && image.os !== '' && host.os !== image.os) return false
  if (host.architecture === '' || image.architecture === '') return true
  if (host.architecture !== image.architecture)
    return ALSO_RUNS[host.architecture] === image.architecture
  return host.variant === '' || image.variant <= host.variant
}

/** @returns undefined if the node does not report its emulators */
export function emulates(
  node: NodeDescription | null | undefined,
  image: ImagePlatform,
): boolean | undefined {
  if (!runsNatively({ ...nodePlatform(node), architecture: '' }, image)) return false
  return node?.emulation?.architectures.includes(image.architecture)
}

/** Whether no node runs any of the platforms natively, but a node is known to emulate one. */
export function needsEmulation(nodes: readonly Node[], platforms: readonly string[]): boolean {
  const images = platforms.map(parsePlatform)
  const anyNode = (runs: (node: Node, image: ImagePlatform) => boolean | undefined): boolean =>
    nodes.some(node => images.some(image => runs(node, image)))
  return (
    !anyNode((node, image) => runsNatively(nodePlatform(node.description), image)) &&
    anyNode((node, image) => emulates(node.description, image))
  )
}

/** The platforms of which a task's node must support at least one. Empty if any node will do. */
export function requiredPlatforms(spec: TaskSpec | null | undefined): readonly string[] {
  const listed = spec?.placement?.platforms ?? []
  if (listed.some(({ os, architecture }) => os === '' && architecture === '')) return []
  if (spec?.container?.platform) return [spec.container.platform]
  return listed.length > 0
    ? listed.map(({ os, architecture }) => platformText(platformOf(os, architecture)))
    : (spec?.container?.imagePlatforms ?? [])
}

/**
 * Returns a function that checks whether a node supports a task's platform. A node that does not
 * report its emulators is assumed to support a platform that the user specified.
 */
export function platformCheck(spec: TaskSpec | null | undefined): (node: Node) => boolean {
  const images = requiredPlatforms(spec).map(parsePlatform)
  if (images.length === 0) return () => true
  const isExplicit = Boolean(spec?.container?.platform)
  const mayEmulate = isExplicit || spec?.container?.imageEmulated === true
  return ({ description }) => {
    if (!description?.platform) return isExplicit
    const host = nodePlatform(description)
    return images.some(
      image =>
        runsNatively(host, image) || (mayEmulate && (emulates(description, image) ?? isExplicit)),
    )
  }
}

/** Explains why a task cannot run on a node that fails platformCheck(). */
export function platformMismatch(spec: TaskSpec | null | undefined, node: Node): string {
  const host = platformText(nodePlatform(node.description)) || 'unknown'
  return spec?.container?.platform
    ? `node is ${host} and has no emulator for ${spec.container.platform}`
    : `image does not support platform ${host} (it supports ${requiredPlatforms(spec).join(', ')})`
}

import { hash } from 'node:crypto'
import type { Platform } from '../proto/index.ts'
import { messageOf } from '../runtime/errors.ts'
import {
  type Credentials,
  type Fetch,
  MANIFEST_TYPES,
  RegistrySession,
  locationOf,
} from '../services/docker/images/registry-client.ts'
import { Failure } from './failure.ts'

const TIMEOUT_MS = 15_000

export interface RegistryImage {
  /** The image reference pinned to its digest, such as `nginx:1.25@sha256:…`. */
  readonly image: string
  /** The image's platforms; empty when the registry does not report them. */
  readonly platforms: readonly Platform[]
}

interface Manifest {
  readonly mediaType?: string
  readonly manifests?: readonly { readonly platform?: Partial<Platform> }[]
  readonly config?: { readonly digest?: string }
}

/**
 * Resolves an image's tag to its current digest, and determines the image's platforms. Any digest
 * already in `image` is replaced.
 * @throws Failure whose message includes the image and the registry
 */
export async function resolveImage(
  image: string,
  credentials: Credentials,
  request: Fetch,
): Promise<RegistryImage> {
  const bare = image.replace(/@[^@]*$/, '')
  const location = locationOf(bare)
  try {
    const session = new RegistrySession(
      location,
      credentials,
      request,
      AbortSignal.timeout(TIMEOUT_MS),
    )
    const body = await session.get(`manifests/${location.tag}`, MANIFEST_TYPES)
    const manifest = JSON.parse(body) as Manifest
    const digest = `sha256:${hash('sha256', body)}`
    const named = bare.endsWith(`:${location.tag}`) ? bare : `${bare}:${location.tag}`
    return { image: `${named}@${digest}`, platforms: await platformsOf(manifest, session) }
  } catch (error) {
    throw new Failure(`image ${bare} could not be accessed on a registry to record its digest`, {
      why: [`${location.origin}: ${messageOf(error)}`],
      next: ['omit --resolve-image to let the cluster resolve the tag'],
      cause: error,
    })
  }
}

async function platformsOf(
  manifest: Manifest,
  session: RegistrySession,
): Promise<readonly Platform[]> {
  if (manifest.manifests !== undefined)
    return manifest.manifests.flatMap(({ platform }) => platformOf(platform))
  const digest = manifest.config?.digest
  if (digest === undefined) return []
  return platformOf(JSON.parse(await session.get(`blobs/${digest}`, [])) as Partial<Platform>)
}

/** Skips attestations, which appear in an image index as images with an unknown platform. */
function platformOf(platform: Partial<Platform> | undefined): readonly Platform[] {
  const { os = '', architecture = '' } = platform ?? {}
  return os === '' || os === 'unknown' ? [] : [{ os, architecture }]
}

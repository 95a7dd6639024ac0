// Tags the images that a deploy has built or reused.
import { isContainerdStore } from '../../services/docker/images/content.ts'
import { tagPath } from '../../services/docker/images/holders.ts'
import { withTag } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import { clusterImages } from './deployed-image.ts'

/** Tagging can copy the image to the builder. */
const TAG_LIMIT_MS = 600_000

export async function addTag(api: Api, id: string, name: string): Promise<void> {
  const response = await api.docker('POST', tagPath(id, name), TAG_LIMIT_MS)
  response.resume()
}

/**
 * The containerd store discards an image when a build takes its last tag, which would leave nothing
 * to roll back to. It keeps an image whose last tag is moved by a tag request (moby#48907).
 */
export async function retainBuild(api: Api, id: string, name: string): Promise<void> {
  const image = await clusterImages(api).inspect(id)
  if (image?.Descriptor || isContainerdStore(image?.GraphDriver?.Name ?? ''))
    await addTag(api, id, withTag(name).replace(/:([^:]{1,120})[^:]*$/, ':$1-skein'))
}

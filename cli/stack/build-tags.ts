// Tags the images that a deploy has built or reused.
import { isContainerdStore } from '../../services/docker/images/content.ts'
import { retainingName, tagPath } from '../../services/docker/images/holders.ts'
import type { Api } from '../connection.ts'
import { clusterImages } from './cluster-images.ts'

/** Tagging can copy the image to the builder. */
const TAG_LIMIT_MS = 600_000

export async function addTag(api: Api, id: string, name: string): Promise<void> {
  const response = await api.docker('POST', tagPath(id, name), TAG_LIMIT_MS)
  response.resume()
}

/** The leader retains an image only once a revision uses it. See retainingName(). */
export async function retainBuild(api: Api, id: string, name: string): Promise<void> {
  const image = await clusterImages(api).inspect(id)
  if (image?.Descriptor || isContainerdStore(image?.GraphDriver?.Name ?? ''))
    await addTag(api, id, retainingName(name))
}

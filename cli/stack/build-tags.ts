// Tags the images that a deploy has built or reused.
import { retainingName, tagPath } from '../../services/docker/images/holders.ts'
import type { Api } from '../connection.ts'

/** Tagging can copy the image to the builder. */
const TAG_LIMIT_MS = 600_000

export async function addTag(api: Api, id: string, name: string): Promise<void> {
  const response = await api.docker('POST', tagPath(id, name), TAG_LIMIT_MS)
  response.resume()
}

/**
 * The leader retains an image only once a revision uses it. See retainingName(). The name also
 * tells the next deploy that no user has tagged this image, even if this deploy is rejected.
 */
export function retainBuild(api: Api, id: string, name: string): Promise<void> {
  return addTag(api, id, retainingName(name))
}

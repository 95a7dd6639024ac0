// A name refers to the image that was tagged or created last on any node. BuildKit can return an
// old image from its cache without recording when it tagged it, so a deploy tags its builds again.
import { json } from 'node:stream/consumers'
import { ignoreCodes } from '../../runtime/errors.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import type { InspectedImage } from '../../services/docker/images/content.ts'
import { withTag } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import { valuesOf } from './build-order.ts'

const LIMIT_MS = 90_000

/** Returns the result of a build that has just finished. */
export async function builtImage(
  api: Api,
  { image }: ComposeBuild,
): Promise<InspectedImage | undefined> {
  const path = `/images/${encodeURI(image)}/json?builder=1`
  // A manager of 0.4 accepts an unknown parameter only from users with host access.
  const response = await api
    .docker('GET', path, LIMIT_MS)
    .catch(ignoreCodes('NotFound', 'PermissionDenied'))
  return response && ((await json(response)) as InspectedImage)
}

/**
 * Makes the build's names refer to an image. An engine has one tag time for all names of an image,
 * so tagging it on other nodes than the builder would revive their outdated names.
 */
export async function tagBuild(api: Api, build: ComposeBuild, id: string): Promise<void> {
  for (const name of [build.image, ...valuesOf(build, '--tag')].map(each => withTag(each))) {
    const at = name.lastIndexOf(':')
    const query = new URLSearchParams({
      repo: name.slice(0, at),
      tag: name.slice(at + 1),
      builder: '1',
    })
    const response = await api.docker('POST', `/images/${id}/tag?${query.toString()}`, LIMIT_MS)
    response.resume()
  }
}

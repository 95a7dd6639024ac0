// Nodes that received a built image by ID do not have its name. The name can therefore disappear
// from the cluster, for example when the builder is pruned, while the image is still in use.
import { json } from 'node:stream/consumers'
import { ignoreCodes } from '../../runtime/errors.ts'
import type { Stack } from '../../services/compose/stack.ts'
import { type ImageReader, findVersion, versionOf } from '../../services/docker/images/version.ts'
import { nameOf } from '../../services/model/object-names.ts'
import type { Api } from '../connection.ts'

const LOOKUP_LIMIT_MS = 30_000

export function clusterImages(api: Api): ImageReader {
  const get = <T>(path: string): Promise<T> =>
    api.docker('GET', path, LOOKUP_LIMIT_MS).then(json) as Promise<T>
  return {
    inspect: name => get<object>(`/images/${encodeURI(name)}/json`).catch(ignoreCodes('NotFound')),
    list: () => get('/images/json'),
  }
}

/** Whether every service that uses the image is deployed with a build that some node still has. */
export async function hasDeployedImage(api: Api, stack: Stack, image: string): Promise<boolean> {
  const { services } = await api.control.listServices({})
  const cluster = clusterImages(api)
  const users = [...stack.services.values()].filter(({ task }) => task?.container?.image === image)
  for (const { annotations } of users) {
    const deployed = services.find(each => nameOf(each) === annotations?.name)?.spec?.task
      ?.container
    if (deployed?.image !== image || deployed.imageId === '') return false
    // If the lookup fails, a build is the only way to be sure that the image exists.
    if (!(await findVersion(cluster, image, versionOf(deployed)).catch(() => false))) return false
  }
  return users.length > 0
}

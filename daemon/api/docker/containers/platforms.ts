// Restricts a new container to the nodes that can run its image.
// @see docs/design/images.md#platforms
import type { Node, Platform, TaskSpec } from '../../../../proto/index.ts'
import {
  type InspectedImage,
  inspectedPlatform,
} from '../../../../services/docker/images/content.ts'
import { listedPlatforms } from '../../../../services/docker/images/distribution.ts'
import {
  needsEmulation,
  parsePlatform,
  platformCheck,
  platformText,
} from '../../../../services/image/platform.ts'
import { digestsOf } from '../../../../services/docker/images/version.ts'
import { satisfies } from '../../../../services/task/constraints.ts'
import { repositoryOf } from '../../../../services/spec/image.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { isUp } from '../engines/request.ts'

const ANY_PLATFORM: Platform = { os: '', architecture: '' }

/** @param copies the image on each node that has it, starting with the newest */
export async function withImagePlatforms(
  backend: Backend,
  call: DockerApiCall,
  task: TaskSpec,
  copies: readonly InspectedImage[],
): Promise<TaskSpec> {
  const { container, placement } = task
  if (!container || !placement) return task
  const { nodes: all } = await backend.control.listNodes({})
  const nodes = all.filter(node => isUp(node) && satisfies(placement.constraints, node))
  const restricted = (platforms: readonly Platform[]): TaskSpec => ({
    ...task,
    placement: { ...placement, platforms },
  })
  // A container can be created without an emulator, for example to copy files out of it.
  if (container.platform !== '')
    return nodes.some(platformCheck(task)) ? task : restricted([ANY_PLATFORM])
  const present = copies.map(copy => platformText(inspectedPlatform(copy)))
  if (present.includes('')) return task
  const supports = platformCheck(restricted(storedPlatforms(present)))
  const isMissing = (node: Node): boolean => !supports(node)
  // With the containerd image store, a build also has a digest, so avoid needless registry queries.
  const isPulled = copies.some(copy => digestsOf(container.image, copy).some(id => id !== copy.Id))
  const needsMore = isPulled ? nodes.some(isMissing) : nodes.every(isMissing)
  const listed = needsMore ? await registryPlatforms(backend, call, container.image, copies) : []
  const platforms = [...present, ...listed]
  return needsEmulation(nodes, platforms)
    ? { ...task, container: { ...container, platform: platforms[0] ?? '' } }
    : restricted(storedPlatforms(platforms))
}

/** `Platform` has no variant, so 32-bit ARM is stored in the form that uname uses. */
function storedPlatforms(platforms: readonly string[]): readonly Platform[] {
  return [...new Set(platforms)].map(parsePlatform).map(({ os, architecture, variant }) => ({
    os,
    architecture: variant === '' ? architecture : `${architecture}${variant}l`,
  }))
}

/** Returns the platforms that the registry has for the image, or an empty list if unknown. */
async function registryPlatforms(
  backend: Backend,
  call: DockerApiCall,
  name: string,
  copies: readonly InspectedImage[],
): Promise<readonly string[]> {
  const [digest] = copies.flatMap(copy => digestsOf(name, copy))
  if (digest === undefined) return []
  const listed = await backend.knownImages.get(`platforms ${digest}`, () =>
    backend.distribution(`${repositoryOf(name)}@${digest}`, call.registryAuth, call.signal).then(
      response => listedPlatforms(response).join(),
      () => '',
    ),
  )
  return listed === '' ? [] : listed.split(',')
}

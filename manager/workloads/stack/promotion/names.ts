// The names under which a stack runs promoted images.
import type { ImageVersion, ServiceSpec } from '../../../../proto/index.ts'
import { IMAGE_LABEL } from '../../../../services/compose/stack.ts'
import { stackImageName, stacksOfImage } from '../../../../services/docker/images/stack-names.ts'
import { withImageNames } from '../../../../services/image/image-names.ts'
import { withStepImages } from '../../../../services/release/pre-start.ts'
import { isSameRegistry, withRegistryAuth } from '../../../../services/spec/credentials.ts'
import { imageOf } from '../../../nodes/engines/image-id.ts'
import type { ImageChoice } from '../model/promotion.ts'

interface StackImage {
  readonly stack: string
  readonly name: string
}

/** Whether the name has the form that the stack's builds get. */
export function isBuildName(stack: string, image: string): boolean {
  return !image.includes('/') && stacksOfImage(image).includes(stack.toLowerCase())
}

/**
 * Nodes pull a registry's image by its name, so that stays. A build never keeps the other stack's
 * name for it, which would lead to that stack's later builds, and prevent its users from building.
 */
export function promotedName(
  ours: StackImage,
  theirs: StackImage,
  { id, digest }: ImageVersion,
): string {
  if (id === '' || digest !== '') return theirs.name
  if (isBuildName(ours.stack, ours.name)) return ours.name
  const isTheirs = isBuildName(theirs.stack, theirs.name)
  return isTheirs ? stackImageName(ours.stack, ours.name) : theirs.name
}

/** Credentials that were sent for the requested image never go to another registry. */
export function withChosenNames(spec: ServiceSpec, choices: readonly ImageChoice[]): ServiceSpec {
  const rename = (image: string): string =>
    choices.find(({ requested }) => requested === image)?.name ?? image
  const { task, annotations } = spec
  if (!task?.container || choices.every(({ requested, name }) => requested === name)) return spec
  const container = withStepImages(task.container, image =>
    isSameRegistry(image.name, rename(image.name)) ? image : { ...image, registryAuth: '' },
  )
  const own = rename(imageOf(spec))
  const labelled =
    annotations && own !== imageOf(spec) && IMAGE_LABEL in annotations.labels
      ? { ...annotations, labels: { ...annotations.labels, [IMAGE_LABEL]: own } }
      : annotations
  const renamed = withImageNames(
    { ...spec, annotations: labelled, task: { ...task, container } },
    rename,
  )
  const isMisplaced = container.pull?.registryAuth && !isSameRegistry(own, imageOf(spec))
  return isMisplaced ? withRegistryAuth(renamed, '') : renamed
}

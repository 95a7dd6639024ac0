// Names the exact images that a service runs, because a tag may refer to another version by now.
import { type ContainerSpec, MountType, type Service } from '../../../proto/index.ts'
import { referenceOf } from '../../docker/images/reference.ts'
import { mountedImageSpec, versionOf } from '../../docker/images/version.ts'
import { builtImagesOf } from '../../image/built-images.ts'
import { withStepImages } from '../../release/pre-start.ts'
import { repositoryOf } from '../../spec/image.ts'

/** An image that no registry provides. */
export interface ExportedImage {
  readonly id: string
  /** The name in the stack. */
  readonly name: string
  /** The name in the exported file. No earlier build on the node can have it. */
  readonly tag: string
  /** The archive's path in the project. */
  readonly path: string
}

/** @param built receives the images that must be copied, by tag */
export function withExactImages(
  container: ContainerSpec,
  service: Service,
  built: Map<string, ExportedImage>,
): ContainerSpec {
  const copied = (name: string, id: string): string => {
    const short = id.replace('sha256:', '').replaceAll(/\W/g, '').slice(0, 12)
    const tag = `${repositoryOf(name)}:export-${short}`
    built.set(tag, { id, name, tag, path: `images/${short}.tar` })
    return tag
  }
  const exactName = (name: string): string => {
    const build = builtImagesOf(container, service).find(each => each.name === name)
    if (build) return copied(name, build.version.id)
    const spec = mountedImageSpec(container, name)
    const recorded = service.images.find(({ reference }) => reference === referenceOf(spec))
    const digest = versionOf(spec).digest || recorded?.version?.digest
    return digest && !name.includes('@') ? `${name}@${digest}` : name
  }
  const image = exactName(container.image)
  return {
    ...withStepImages(container, step => {
      const { id = '', digest = '' } = step.version ?? {}
      return id !== '' && digest === '' ? { ...step, name: copied(step.name, id) } : step
    }),
    image,
    pull: { registryAuth: '', policy: built.has(image) ? 'never' : '' },
    mounts: container.mounts.map(mount =>
      mount.type === MountType.IMAGE ? { ...mount, source: exactName(mount.source) } : mount,
    ),
  }
}

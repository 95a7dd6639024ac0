// Finds the tasks and stored revisions that use one of a node's images. This module performs no
// I/O.
import {
  type ContainerSpec,
  type ImageRemoval,
  type ImageVersion,
  type Service,
  type ServiceSpec,
  TaskState,
} from '../../../proto/index.ts'
import { referenceOf } from '../../../services/docker/images/reference.ts'
import {
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
} from '../../../services/docker/images/version.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { credentialsOf, isSameRegistry } from '../../../services/spec/credentials.ts'
import { repositoryOf, shortName } from '../../../services/spec/image.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'

/** A use of the image that only a registry could satisfy after the image is removed. */
export interface ImageNeed {
  /** The tag or digest reference that a node would pull. Empty if it would not pull the image. */
  readonly reference: string
  readonly auth: string
  readonly serviceId: string
}

export interface ImageNeeds {
  /** True if a task on the node, or a task without a node, runs the image or is about to. */
  readonly hasTask: boolean
  /** One entry for each distinct reference. */
  readonly needs: readonly ImageNeed[]
  /** True if, for each of the image's tags, a spec uses the same repository. */
  readonly hasSuccessor: boolean
}

export function imageNeeds(tx: ReadTx, image: ImageRemoval, nodeId: string): ImageNeeds {
  const matcher = new SpecMatcher(image)
  const needs = new Map<string, ImageNeed>()
  const add = (container: ContainerSpec | null | undefined, service?: Service): boolean => {
    const references = container ? matcher.references(container, service) : []
    for (const reference of references) {
      const auth = authFor(reference, [service?.spec?.task?.container, container])
      if (!needs.has(reference))
        needs.set(reference, { reference, auth, serviceId: service?.id ?? '' })
    }
    return references.length > 0
  }
  const addSpec = (spec: ServiceSpec | null, service?: Service): void =>
    void add(spec?.task?.container, service)

  const byName = new Map<string, Service>()
  for (const service of tx.list('service')) {
    byName.set(specName(service.spec), service)
    for (const spec of retainedSpecs(service)) addSpec(spec, service)
  }
  for (const { spec, serviceId, stack } of tx.list('revision')) {
    addSpec(spec, tx.get('service', serviceId))
    for (const each of stack?.services ?? []) addSpec(each, byName.get(specName(each)))
  }
  let hasTask = false
  for (const task of tx.list('task')) {
    if (!isDesired(task) || observedState(task) > TaskState.RUNNING) continue
    const own = tx.get('service', task.serviceId)
    const service = own?.rollout?.hookOf ? tx.get('service', own.rollout.hookOf) : own
    const isHere = task.nodeId === nodeId || task.nodeId === ''
    // A standalone container never moves to the node, unless it is still waiting for one.
    if ((isHere || own) && add(task.spec?.container, service)) hasTask ||= isHere
  }
  return { hasTask, needs: [...needs.values()], hasSuccessor: matcher.hasSuccessor() }
}

function authFor(
  reference: string,
  containers: readonly (ContainerSpec | null | undefined)[],
): string {
  const usable = containers.filter(each => each && isSameRegistry(each.image, reference))
  return usable.map(credentialsOf).find(Boolean) ?? ''
}

class SpecMatcher {
  readonly #image: ImageRemoval
  readonly #tags: ReadonlySet<string>
  /** The image's ID and digests. */
  readonly #keys: ReadonlySet<string>
  /** For each image name seen in a spec, whether it is one of the image's tags. */
  readonly #names = new Map<string, boolean>()

  constructor(image: ImageRemoval) {
    this.#image = image
    this.#tags = new Set(image.tags.map(shortName))
    this.#keys = new Set([image.id, ...image.digests.flatMap(each => each.split('@')[1] || [])])
  }

  /** Returns ImageNeed.reference for each way in which a container spec uses the image. */
  references(container: ContainerSpec, service: Service | undefined): readonly string[] {
    const { image } = container
    const pinned = versionOf(container)
    const recorded = (service?.images ?? []).flatMap(({ reference, version }) =>
      version && reference === referenceOf(container) ? [version] : [],
    )
    const versions = [pinned, ...recorded].filter(isKnownVersion)
    const found = versions
      .filter(version => this.#hasVersion(version))
      .map(({ digest }) => digest && `${repositoryOf(image)}@${digest}`)
    if (this.#hasName(image) && versions.length === 0) found.push(shortName(image))
    const isCopyOf = (name: string): boolean =>
      name.includes('@') &&
      (service?.images ?? []).some(
        ({ reference, version }) => reference === name && version && this.#hasVersion(version),
      )
    for (const mounted of mountedImageSpecs(container))
      if (mounted.imageId || mounted.imageDigest)
        found.push(...this.references({ ...mounted, mounts: [], preStart: { steps: [] } }, service))
      else if (this.#hasName(mounted.image) || isCopyOf(mounted.image))
        found.push(shortName(mounted.image))
    return container.pull?.policy === 'never' ? found.map(() => '') : found
  }

  hasSuccessor(): boolean {
    const repositories = new Set([...this.#names.keys()].map(repositoryOf))
    return [...this.#tags].every(tag => repositories.has(repositoryOf(tag)))
  }

  #hasVersion({ id, content, digest }: ImageVersion): boolean {
    const isSameContent =
      content !== '' && [this.#image.content, this.#image.exactContent].includes(content)
    return isSameContent || this.#keys.has(id) || this.#keys.has(digest)
  }

  /** Engines also accept a digest reference or a prefix of an image's ID in place of a tag. */
  #hasName(name: string): boolean {
    const { id } = this.#image
    const has =
      this.#names.get(name) ??
      (this.#tags.has(shortName(name)) ||
        this.#keys.has(name.split('@')[1] ?? name) ||
        (/^[0-9a-f]{4,}$/.test(name) && id.startsWith(`sha256:${name}`)))
    this.#names.set(name, has)
    return has
  }
}

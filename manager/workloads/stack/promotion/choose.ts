// Decides which images of a deploy come from another stack, and which versions those are.
// @see docs/design/delivery.md#promotion
import { make } from '../../../../proto/codec.ts'
import {
  type ContainerSpec,
  type DeclaredBuild,
  MountType,
  type Service,
  type ServiceSpec,
  v1,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { holdsDatabase, runsDatabase, storedRecords } from '../../../../services/data/databases.ts'
import {
  isKnownVersion,
  isSameVersion,
  mountedImageSpec,
} from '../../../../services/docker/images/version.ts'
import { imagesOfSpec, withImageNames } from '../../../../services/image/image-names.ts'
import { findPromotedUse } from '../../../../services/image/promoted-images.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { shortName } from '../../../../services/spec/image.ts'
import { imageOf } from '../../../nodes/engines/image-id.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ImageChoice, Promotion } from '../model/promotion.ts'
import { argumentsInUse, compareArguments } from './arguments.ts'
import { isBuildName, promotedName } from './names.ts'
import { type PromotionSource, readSource, runningContainer } from './source.ts'
import { type ImageUse, versionInUse } from './version.ts'

export interface PromotionRequest {
  readonly stack: string
  readonly specs: readonly ServiceSpec[]
  /** The other stack. Without it, only the images of earlier promotions are chosen. */
  readonly from: string | undefined
  readonly builds: readonly DeclaredBuild[]
  /** See DeployStackRequest.declared_images. */
  readonly declaredImages: Readonly<Record<string, string>>
  /** See DeployStackRequest.built_images. */
  readonly builtImages: Readonly<Record<string, string>>
}

/**
 * @throws StatusError NotFound if the other stack does not exist, or FailedPrecondition if it has
 * none of the images
 */
export function choosePromotion(tx: ReadTx, request: PromotionRequest): Promotion {
  const { stack, specs, from } = request
  const source = from === undefined ? undefined : readSource(tx, from, stack, specs)
  const chooser = new ImageChooser(tx, request, source)
  const images = specs.flatMap(spec => chooser.choose(spec))
  const promoted = images.filter(({ isKept }) => !isKept)
  if (source && promoted.length === 0)
    throw failedPrecondition(
      `stack ${from} has no images for stack ${stack}: apart from databases, none of its services has the name of a service in the file`,
    )
  const byService = Map.groupBy(promoted, ({ service }) => service)
  const others = (source ? specs : []).filter(
    spec => !byService.get(specName(spec))?.some(({ requested }) => requested === imageOf(spec)),
  )
  const { obstacles, uncompared } = compareArguments(tx, request, promoted)
  return {
    origin: source?.origin,
    images,
    databases: others
      .filter(spec => chooser.isDatabase(spec) && !chooser.hasSameImage(spec))
      .map(specName),
    unmatched: others.filter(spec => !chooser.isDatabase(spec)).map(specName),
    uncompared,
    obstacles: [...(source?.obstacles ?? []), ...chooser.obstacles, ...obstacles],
    builtIds: Object.values(request.builtImages),
  }
}

class ImageChooser {
  readonly obstacles = new Set<string>()
  readonly #tx: ReadTx
  readonly #request: PromotionRequest
  readonly #source: PromotionSource | undefined
  readonly #stored: ReadonlyMap<string, Service>
  /** What the other stack runs in place of each image name, for all services that run the name. */
  readonly #shared = new Map<string, ImageUse[]>()

  constructor(tx: ReadTx, request: PromotionRequest, source: PromotionSource | undefined) {
    this.#tx = tx
    this.#request = request
    this.#source = source
    this.#stored = new Map(servicesOf(tx, request.stack).map(each => [nameOf(each), each]))
    for (const spec of source ? request.specs : []) {
      const use = this.#counterpartUse(spec, imageOf(spec))
      if (use && !this.isDatabase(spec))
        this.#shared.getOrInsert(shortName(imageOf(spec)), []).push(use)
    }
  }

  choose(spec: ServiceSpec): readonly ImageChoice[] {
    return [...new Set(imagesOfSpec(spec))].flatMap(
      image => this.#promoted(spec, image) ?? this.#kept(spec, image) ?? [],
    )
  }

  /** The data of either stack counts, because a new stack has none yet. */
  isDatabase(spec: ServiceSpec): boolean {
    const { task } = withImageNames(spec, name => this.#declaredName(name) ?? name)
    const other = this.#source?.counterparts.get(specName(spec))
    return (
      hasDatabase(this.#tx, task, this.#stored.get(specName(spec))) ||
      (other !== undefined && hasDatabase(this.#tx, other.spec?.task ?? null, other))
    )
  }

  /** Whether the service already runs the other stack's version, and the file keeps its name. */
  hasSameImage(spec: ServiceSpec): boolean {
    const service = this.#stored.get(specName(spec))
    const container = service?.spec?.task?.container
    const theirs = this.#counterpartUse(spec, imageOf(spec))
    if (!service || !theirs || container?.image !== imageOf(spec)) return false
    return isSameVersion(versionInUse({ service, container }).pin, versionInUse(theirs).pin)
  }

  #promoted(spec: ServiceSpec, requested: string): ImageChoice | undefined {
    if (!this.#source || this.#isDatabaseImage(spec, requested)) return undefined
    const use = this.#counterpartUse(spec, requested) ?? this.#sharedUse(spec, requested)
    if (!use) return undefined
    const { stack } = this.#source.origin
    const version = versionInUse(use, this.#stored.get(specName(spec)))
    // Mounts and steps pull a registry's image by name, in the other stack too.
    if (!isKnownVersion(version.pin) && requested === imageOf(spec))
      this.obstacles.add(
        `service ${nameOf(use.service)} has not run image ${use.container.image} yet, so its version is unknown`,
      )
    const name = promotedName(
      { stack: this.#request.stack, name: requested },
      { stack, name: use.container.image },
      version.pin,
    )
    const buildArguments = argumentsInUse(this.#tx, use)
    const service = specName(spec)
    return { service, requested, name, ...version, buildArguments, stack, isKept: false }
  }

  /** Without this, the name would lead back to the stack's last build, which is older. */
  #kept(spec: ServiceSpec, requested: string): ImageChoice | undefined {
    const { stack, builtImages } = this.#request
    const declared = this.#declaredName(requested)
    if (Object.hasOwn(builtImages, shortName(requested))) return undefined
    if (declared === undefined && !isBuildName(stack, requested)) return undefined
    const isPulled = declared === shortName(requested)
    if (isPulled && spec.task?.container?.pull?.policy === 'always') return undefined
    const own = this.#stored.get(specName(spec))
    const names = [requested, declared ?? requested]
    const ownUse = own && findPromotedUse(stack, [own], names)
    const use = ownUse ?? findPromotedUse(stack, [...this.#stored.values()], names)
    if (!use || (!ownUse && this.#isDatabaseImage(spec, requested))) return undefined
    return {
      service: specName(spec),
      requested,
      name: use.container.image,
      ...versionInUse(use, own),
      buildArguments: use.record.buildArguments,
      stack: use.record.stack,
      isKept: true,
    }
  }

  #isDatabaseImage(spec: ServiceSpec, image: string): boolean {
    const { task } = spec
    if (image === imageOf(spec) || !task?.container) return this.isDatabase(spec)
    const name = this.#declaredName(image) ?? image
    const container = { ...task.container, image: name, command: [], args: [] }
    return runsDatabase({ spec: { ...task, container } })
  }

  #counterpartUse(spec: ServiceSpec, image: string): ImageUse | undefined {
    const service = this.#source?.counterparts.get(specName(spec))
    const theirs = service && runningContainer(service)
    const ours = spec.task?.container
    const name = ours && theirs && correspondingImage(ours, theirs, image)
    return service && theirs && name
      ? { service, container: mountedImageSpec(theirs, name) }
      : undefined
  }

  /** Services that share an image by name must not end up with different releases of it. */
  #sharedUse(spec: ServiceSpec, image: string): ImageUse | undefined {
    const uses = this.#shared.get(shortName(image)) ?? []
    const versions = uses.map(use => versionInUse(use).pin).map(({ id, digest }) => digest || id)
    if (new Set(versions).size > 1)
      this.obstacles.add(
        `service ${specName(spec)} shares its image with ${uses.map(({ service }) => nameOf(service)).join(', ')}, which run different versions`,
      )
    return uses[0]
  }

  #declaredName(image: string): string | undefined {
    return this.#request.declaredImages[shortName(image)]
  }
}

function hasDatabase(tx: ReadTx, task: ServiceSpec['task'], stored: Service | undefined): boolean {
  const records = storedRecords(tx, stored?.id ?? '')
  const declared = [task, stored?.spec?.task]
    .flatMap(each => each?.container?.mounts ?? [])
    // Without a source, a mount would never count, not even by its target.
    .map(mount => ({ ...mount, source: mount.source || mount.target }))
  // These include the volumes that only the image declares.
  const anonymous = (stored?.keptVolumes?.slots ?? [])
    .flatMap(({ volumes }) => Object.entries(volumes))
    .map(([target, source]) => make(v1.Mount, { type: MountType.VOLUME, source, target }))
  return (
    runsDatabase({ spec: task }) ||
    [...declared, ...anonymous].some(mount => holdsDatabase(task, mount, records))
  )
}

/** Mounts correspond by their target, and steps by their command. */
function correspondingImage(
  ours: ContainerSpec,
  theirs: ContainerSpec,
  image: string,
): string | undefined {
  if (image === ours.image) return theirs.image
  const mounted = ours.mounts
    .filter(({ type, source }) => type === MountType.IMAGE && source === image)
    .flatMap(({ target }) => theirs.mounts.filter(each => each.target === target))
    .find(({ type }) => type === MountType.IMAGE)
  if (mounted) return mounted.source
  const [ourSteps = [], theirSteps = []] = [ours, theirs].map(each => each.preStart?.steps)
  const step = ourSteps.find(each => each.image?.name === image)
  const matches = theirSteps.filter(each => each.image && equal(each.command, step?.command))
  return matches.length === 1 ? matches[0]?.image?.name : undefined
}

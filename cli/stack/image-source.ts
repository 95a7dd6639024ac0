// Decides where the image of one `build:` section comes from: a new build, an image in the cluster
// or the registry. Another stack's build with the declared name is never an option.
// @see docs/design/delivery.md#rebuilding
import type { BuildRecord, ImageVersion, Service } from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import { isPinOf } from '../../services/compose/request/pinned.ts'
import { STACK_LABEL, type Stack } from '../../services/compose/stack.ts'
import type { InspectedImage } from '../../services/docker/images/content.ts'
import { retainingName } from '../../services/docker/images/holders.ts'
import {
  findVersion,
  hasVersion,
  inspectedVersion,
  isKnownVersion,
  mountedImageSpecs,
  versionOf,
} from '../../services/docker/images/version.ts'
import { recordOf } from '../../services/image/build-records.ts'
import { type BuiltImage, builtImagesOf } from '../../services/image/built-images.ts'
import { findPromotedUse } from '../../services/image/promoted-images.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { shortName } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import { usage } from '../failure.ts'
import { imageNamesOf } from './build-order.ts'
import { clusterImages } from './cluster-images.ts'
import { type StackBuild, writtenNames } from './image-names.ts'
import { changeSince } from './inputs/compare.ts'
import type { BuildInputs } from './inputs/read.ts'

export interface BuildFlags {
  /** True builds every image, and false builds none. By default, the inputs decide. */
  readonly build?: boolean
  readonly pull?: boolean
  readonly push?: boolean
  readonly resolveImage?: string
}

export interface KeptImage {
  readonly kind: 'kept'
  readonly version: ImageVersion
  /** What the stack's name for the build refers to. A rollback leaves it on another image. */
  readonly name: 'this' | 'other' | 'none'
  readonly isRecorded: boolean
  /** Whether it was chosen because a service runs it. Other services may run another version. */
  readonly isDeployed?: boolean
  /** Set if the deploy must record them, because the image may come from a rejected attempt. */
  readonly inputs?: BuildInputs
}

export type ImageSource =
  | KeptImage
  /** `reason` completes "because …". It is unset if the user or a new service asks for a build. */
  | { readonly kind: 'build'; readonly reason?: string }
  /** The leader takes it from another stack, or keeps what an earlier deploy took. */
  | { readonly kind: 'promoted' }
  /** `shadowed` means the registry, although a build on the nodes has the declared name. */
  | { readonly kind: 'registry' | 'shadowed'; readonly isRecorded?: boolean }

type ReadInputs = () => Promise<BuildInputs>

export class SourceFinder {
  readonly #api: Api
  readonly #stack: Stack
  readonly #flags: BuildFlags
  #services: Promise<readonly Service[]> | undefined
  #records: Promise<readonly BuildRecord[]> | undefined

  constructor(api: Api, stack: Stack, flags: BuildFlags) {
    this.#api = api
    this.#stack = stack
    this.#flags = flags
  }

  /** @throws Failure (usage) if there is no image, and `--no-build` forbids a build */
  async find(build: StackBuild, inputs: ReadInputs): Promise<ImageSource> {
    if (this.#flags.build) return { kind: 'build' }
    const { image, isNamed, service, place } = build.declared
    const deployed = await this.#deployedImage(build)
    const record = deployed && recordOf(await this.#buildRecords(), build.image, deployed.version)
    const isFollowed = this.#stack.services.get(service)?.task?.container?.pull?.policy === 'always'
    const followed = isNamed && isFollowed ? await this.#inRegistry(image) : undefined
    if (followed) return followed
    const promoted = await this.#promoted(build)
    if (promoted) return promoted
    const reason = record && (await this.#reasonToBuild(record, inputs))
    if (reason) return { kind: 'build', reason }
    const isPinned =
      this.#flags.resolveImage === 'always' ||
      (await this.#deployedServices()).some(({ spec }) =>
        isPinOf(spec?.task?.container?.image ?? '', image),
      )
    const pinned = isNamed && isPinned && !isFollowed ? await this.#inRegistry(image) : undefined
    if (pinned) return { ...pinned, isRecorded: record !== undefined }
    const onNodes = await this.#onNodes(build, deployed, record !== undefined, inputs)
    if (onNodes) return onNodes
    const mayPull = isNamed && !isFollowed && !isPinned && (!record || this.#flags.build === false)
    const pulled = mayPull ? await this.#inRegistry(image) : undefined
    if (pulled) return pulled
    if (this.#flags.build === false)
      throw usage(
        `${place}: no available node has image ${build.image}, and --no-build prevents its build`,
        'deploy without --no-build',
      )
    return { kind: 'build', ...(deployed && { reason: 'no available node has it' }) }
  }

  /**
   * A Git link deploys exactly its commit, so only an image of the same inputs will do. It reuses
   * any such image, because a build is not reproducible once its cache is gone.
   * @param undeployed the image that an earlier attempt has built from these inputs
   */
  async findForCommit(
    build: StackBuild,
    inputs: BuildInputs,
    undeployed: ImageVersion | undefined,
  ): Promise<ImageSource> {
    const records = await this.#buildRecords()
    const deployed = await this.#deployedImage(build)
    const current = deployed && recordOf(records, build.image, deployed.version)
    const versions = [...(current ? [current] : []), ...records]
      .filter(record => changeSince(record, inputs) === undefined)
      .flatMap(({ version }) => version ?? [])
    for (const version of inputs.isComplete ? versions.concat(undeployed ?? []) : []) {
      const found = await findVersion(clusterImages(this.#api), build.image, version)
      if (found) return { ...kept(found.image, 'other', true), inputs }
    }
    const reason = current && changeSince(current, inputs)
    return { kind: 'build', ...(reason && { reason }) }
  }

  async #promoted(build: StackBuild): Promise<ImageSource | undefined> {
    const names = [build.image, build.declared.image]
    const use = findPromotedUse(this.#stack.name, await this.#deployedServices(), names)
    if (!use) return undefined
    const version = versionOf(use.container)
    // A lookup that fails is no reason to replace a tested image with an untested one.
    const isLost =
      version.digest === '' &&
      this.#flags.build !== false &&
      !(await findVersion(clusterImages(this.#api), '', version))
    return isLost ? { kind: 'build', reason: 'no available node has it' } : { kind: 'promoted' }
  }

  async #reasonToBuild(record: BuildRecord, inputs: ReadInputs): Promise<string | undefined> {
    if (this.#flags.build === false) return undefined
    const refresh = this.#flags.pull ? '--pull refreshes its base images' : undefined
    return changeSince(record, await inputs()) ?? refresh
  }

  /** Chooses between the deployed image and the one that has the stack's name for the build. */
  async #onNodes(
    build: StackBuild,
    deployed: BuiltImage | undefined,
    isRecorded: boolean,
    inputs: ReadInputs,
  ): Promise<ImageSource | undefined> {
    const images = clusterImages(this.#api)
    const named = await images.inspect(build.image).catch(unknown)
    if (named && deployed && hasVersion(deployed.name, named, deployed.version))
      return { ...kept(named, 'this', isRecorded), isDeployed: true }
    const record =
      named && recordOf(await this.#buildRecords(), build.image, inspectedVersion('', named))
    const mark = shortName(retainingName(build.image))
    // A user has tagged this image, in order to deploy it.
    if (named && !record && !named.RepoTags?.some(tag => shortName(tag) === mark))
      return kept(named, 'this', false)
    if (deployed) {
      if (deployed.version.digest !== '' && !isRecorded) return undefined
      // Nodes that received it by ID do not have its name, which disappears with the builder.
      const found = await findVersion(images, deployed.name, deployed.version).catch(unknown)
      return (
        found && { ...kept(found.image, named ? 'other' : 'none', isRecorded), isDeployed: true }
      )
    }
    if (!named) return undefined
    // The build is left from a rejected deploy, a removed service or a removed stack.
    const reason = record && (await this.#reasonToBuild(record, inputs))
    const isUsable = record ? reason === undefined : this.#flags.build === false
    if (isUsable) return kept(named, 'this', record !== undefined)
    return { kind: 'build', ...(reason && { reason }) }
  }

  /** Finds the version that the stack runs, under its own name or the declared one. */
  async #deployedImage(build: StackBuild): Promise<BuiltImage | undefined> {
    const names = [...imageNamesOf(build), ...writtenNames(build.declared).map(shortName)]
    const ownName = this.#stack.services.get(build.service)?.annotations?.name
    const isOwner = (service: Service): number => Number(nameOf(service) === ownName)
    return (await this.#deployedServices())
      .toSorted((a, b) => isOwner(b) - isOwner(a))
      .flatMap(service => [
        ...builtImagesOf(service.spec?.task?.container, service),
        ...pinnedImagesOf(service),
      ])
      .find(({ name }) => names.includes(shortName(name)))
  }

  async #inRegistry(image: string): Promise<{ kind: 'registry' | 'shadowed' } | undefined> {
    const onNodes = await clusterImages(this.#api).inspect(image).catch(unknown)
    if (onNodes && inspectedVersion(image, onNodes).digest !== '') return { kind: 'registry' }
    if (!(await this.#isPullable(image))) return undefined
    return { kind: onNodes ? 'shadowed' : 'registry' }
  }

  /** A private registry rejects the query, so an earlier pull counts too. */
  async #isPullable(image: string): Promise<boolean> {
    const isDeployed = (await this.#deployedServices())
      .flatMap(pinnedImagesOf)
      .some(({ name, version }) => shortName(name) === shortName(image) && version.digest !== '')
    if (isDeployed) return true
    return this.#api.docker('GET', `/distribution/${encodeURI(image)}/json`).then(
      response => {
        response.resume()
        return true
      },
      // The leader can ask other engines, and rejects the deploy if the image is missing.
      (error: unknown) => hasCode(error, 'Unavailable'),
    )
  }

  #deployedServices(): Promise<readonly Service[]> {
    this.#services ??= this.#api.control
      .listServices({})
      .then(({ services }) =>
        services.filter(({ spec }) => spec?.annotations?.labels[STACK_LABEL] === this.#stack.name),
      )
    return this.#services
  }

  #buildRecords(): Promise<readonly BuildRecord[]> {
    this.#records ??= this.#api.control
      .getStackSource({ name: this.#stack.name })
      .then(({ builds }) => builds)
    return this.#records
  }
}

function kept(image: InspectedImage, name: KeptImage['name'], isRecorded: boolean): KeptImage {
  return { kind: 'kept', version: { ...inspectedVersion('', image), digest: '' }, name, isRecorded }
}

/** Returns the images that a service's spec pins, with names that contain no digest. */
function pinnedImagesOf({ spec }: Service): readonly BuiltImage[] {
  const container = spec?.task?.container
  return (container ? [container, ...mountedImageSpecs(container)] : [])
    .map(each => ({ name: each.image.split('@')[0] ?? '', version: versionOf(each) }))
    .filter(({ version }) => isKnownVersion(version))
}

/** If a lookup fails, a build is the only way to be sure that the image exists. */
const unknown = (): undefined => undefined

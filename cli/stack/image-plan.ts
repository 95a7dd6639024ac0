// Decides where the image of each `build:` section comes from: a new build, the stack's last build
// or the registry. Another stack's build with the declared name is never an option.
// @see docs/design/images.md#builds-of-a-stack
import type { Service } from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import type { NamedStack } from '../../services/compose/deploy/local.ts'
import { isPinOf } from '../../services/compose/request/pinned.ts'
import { type ComposeBuild, STACK_LABEL, type Stack } from '../../services/compose/stack.ts'
import {
  findVersion,
  inspectedVersion,
  mountedImageSpecs,
  versionOf,
} from '../../services/docker/images/version.ts'
import { builtImagesOf } from '../../services/model/built-images.ts'
import { nameOf } from '../../services/model/object-names.ts'
import { shortName } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { usage } from '../failure.ts'
import { imageNamesOf, inBuildOrder } from './build-order.ts'
import { clusterImages } from './cluster-images.ts'
import { type StackBuild, stackBuilds, withBuildNames, writtenNames } from './image-names.ts'

export interface BuildFlags {
  readonly build?: boolean
  readonly push?: boolean
  readonly resolveImage?: string
}

export interface ImagePlan extends NamedStack {
  /** The builds to run, in order. */
  readonly builds: readonly StackBuild[]
  /** The IDs of deployed builds that lack the stack's name for them, by that name. */
  readonly unnamed: ReadonlyMap<string, string>
}

type ImageSource =
  | { readonly kind: 'build' | 'last-build' | 'registry' }
  /** The registry, although a build on the nodes has the declared name. */
  | { readonly kind: 'shadowed' }
  | { readonly kind: 'deployed'; readonly id: string }

/** @throws Failure (usage) if an image to push has no registry or the builds form a cycle */
export async function planImages(
  context: CommandContext,
  api: Api,
  stack: Stack,
  flags: BuildFlags,
): Promise<ImagePlan> {
  if (flags.push) requireRegistryNames(stack.builds)
  // Services may share an image, which is then built once.
  const declared = [...new Map(stack.builds.map(build => [build.image, build])).values()]
  const sources = new Map<ComposeBuild, ImageSource>()
  const finder = new SourceFinder(api, stack, flags)
  for (const build of stackBuilds(stack.name, declared, context.readFileSync))
    sources.set(build.declared, flags.build ? { kind: 'build' } : await finder.find(build))
  const from = (...kinds: readonly ImageSource['kind'][]): readonly ComposeBuild[] =>
    declared.filter(build => kinds.includes(sources.get(build)?.kind ?? 'build'))
  // A base is built again for the images that extend it if the builder may not have it, or has
  // another image with its name.
  const built = inBuildOrder(from('build'), context.readFileSync, from('deployed', 'shadowed'))
  const pulled = from('registry', 'shadowed').filter(build => !built.includes(build))
  const own = stackBuilds(
    stack.name,
    declared.filter(build => !pulled.includes(build)),
    context.readFileSync,
  )
  const builds = built.flatMap(each => own.filter(build => build.declared === each))
  for (const { place, image } of declared.filter(build => !built.includes(build)))
    context.stderr.write(
      `Warning: ${place}: skipped because image ${image} already exists; use --build to rebuild it\n`,
    )
  const unnamed = own.flatMap(build => {
    const source = sources.get(build.declared)
    if (source?.kind !== 'deployed' || builds.includes(build)) return []
    return imageNamesOf(build).map(name => [name, source.id] as const)
  })
  // Nodes can pull an image only by the name of its repository.
  const inRegistry = [...pulled, ...(flags.push ? built : [])].map(({ image }) => image)
  return { ...withBuildNames(stack, own, inRegistry), builds, unnamed: new Map(unnamed) }
}

class SourceFinder {
  readonly #api: Api
  readonly #stack: Stack
  readonly #flags: BuildFlags
  #services: Promise<readonly Service[]> | undefined

  constructor(api: Api, stack: Stack, flags: BuildFlags) {
    this.#api = api
    this.#stack = stack
    this.#flags = flags
  }

  async find(build: StackBuild): Promise<ImageSource> {
    const { image, isNamed, service } = build.declared
    const prefersRegistry =
      this.#stack.services.get(service)?.task?.container?.pull?.policy === 'always' ||
      this.#flags.resolveImage === 'always' ||
      (await this.#deployedServices()).some(({ spec }) =>
        isPinOf(spec?.task?.container?.image ?? '', image),
      )
    const preferred = isNamed && prefersRegistry ? await this.#inRegistry(image) : undefined
    if (preferred) return preferred
    if (await clusterImages(this.#api).inspect(build.image).catch(unknown))
      return { kind: 'last-build' }
    const id = await this.#deployedBuild(build)
    if (id !== undefined) return { kind: 'deployed', id }
    return (isNamed && !prefersRegistry && (await this.#inRegistry(image))) || { kind: 'build' }
  }

  /**
   * Finds the build that the stack runs. Nodes that received it by ID do not have its name, so the
   * name disappears when the builder is pruned. A service may also run it under the declared name.
   */
  async #deployedBuild(build: StackBuild): Promise<string | undefined> {
    const names = [...imageNamesOf(build), ...writtenNames(build.declared).map(shortName)]
    const ownName = this.#stack.services.get(build.service)?.annotations?.name
    const isOwner = (service: Service): number => Number(nameOf(service) === ownName)
    const deployed = (await this.#deployedServices())
      .toSorted((a, b) => isOwner(b) - isOwner(a))
      .flatMap(service => builtImagesOf(service.spec?.task?.container, service))
      .find(({ name }) => names.includes(shortName(name)))
    if (!deployed) return undefined
    const { name, version } = deployed
    return (await findVersion(clusterImages(this.#api), name, version).catch(unknown))?.image.Id
  }

  async #inRegistry(image: string): Promise<ImageSource | undefined> {
    const onNodes = await clusterImages(this.#api).inspect(image).catch(unknown)
    if (onNodes && inspectedVersion(image, onNodes).digest !== '') return { kind: 'registry' }
    if (!(await this.#isPullable(image))) return undefined
    return { kind: onNodes ? 'shadowed' : 'registry' }
  }

  /** A private registry rejects the query, so an earlier pull counts too. */
  async #isPullable(image: string): Promise<boolean> {
    const isDeployed = (await this.#deployedServices())
      .flatMap(({ spec }) => spec?.task?.container ?? [])
      .flatMap(container => [container, ...mountedImageSpecs(container)])
      .some(
        each =>
          shortName(each.image.split('@')[0] ?? '') === shortName(image) &&
          versionOf(each).digest !== '',
      )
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
}

/** If a lookup fails, a build is the only way to be sure that the image exists. */
const unknown = (): undefined => undefined

/**
 * Rejects a push if the image name does not include a registry, because the image would be pushed
 * to a Docker Hub repository that the user does not own.
 */
function requireRegistryNames(builds: readonly ComposeBuild[]): void {
  const nameless = builds.find(({ image }) => !image.includes('/'))
  if (nameless !== undefined)
    throw usage(
      `--push: image name ${nameless.image} does not include a registry`,
      `add "image: registry.example/${nameless.image}" next to "build:" in service ${nameless.service}`,
    )
}

// Decides which of a file's images a deploy builds, and in which order.
// @see docs/design/images.md#builds-of-a-stack
import { messageOf } from '../../runtime/errors.ts'
import type { NamedStack } from '../../services/compose/deploy/local.ts'
import type { ComposeBuild, Stack } from '../../services/compose/stack.ts'
import { shortName } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure, usage } from '../failure.ts'
import { guardBuild } from '../git-deploy/build-guard.ts'
import { undeployedImage } from '../git-deploy/builds.ts'
import { basesOf, imageNamesOf, inBuildOrder } from './build-order.ts'
import { type StackBuild, stackBuilds, withBuildNames } from './image-names.ts'
import { type BuildFlags, type ImageSource, type KeptImage, SourceFinder } from './image-source.ts'
import { type BaseInputs, type BuildInputs, InputReader, isLocal } from './inputs/read.ts'
import { writtenPathsIn } from './inputs/written-paths.ts'

export interface PlannedBuild extends StackBuild {
  readonly inputs: BuildInputs
  /** Completes "because …". */
  readonly reason: string | undefined
  /** The paths in the context that are data. */
  readonly writtenPaths: readonly string[]
  /** Whether it runs only for the builds that extend it, and its own services keep their image. */
  readonly isOnlyBase: boolean
}

export interface ImagePlan extends NamedStack {
  /** The builds to run, in order. */
  readonly builds: readonly PlannedBuild[]
  /** The images that stay, but lack the stack's name for them. */
  readonly unnamed: ReadonlyMap<StackBuild, KeptImage>
  /** See DeployStackRequest.kept_builds. */
  readonly kept: readonly string[]
  /** The short names of all images that the stack builds, now or earlier. */
  readonly ownNames: ReadonlySet<string>
  /** See LocalWork.imageNotes. */
  readonly notes: ReadonlyMap<string, string>
}

const PROMOTED: ImageSource = { kind: 'promoted' }

interface Decision {
  readonly source: ImageSource
  readonly inputs: () => Promise<BuildInputs>
}

/**
 * @param promoted the declared short names of the images that come from another stack
 * @throws Failure if an image to push has no registry, or a build is rejected or forms a cycle
 */
export async function planImages(
  context: CommandContext,
  api: Api,
  stack: Stack,
  flags: BuildFlags,
  promoted: ReadonlySet<string> = new Set(),
): Promise<ImagePlan> {
  if (flags.push) requireRegistryNames(stack.builds)
  if (flags.pull && flags.build === false) throw usage('--pull cannot be used with --no-build')
  // Services may share an image, which is then built once.
  const declared = [...new Map(stack.builds.map(build => [build.image, build])).values()]
  const reader = new InputReader(context, stack)
  const finder = new SourceFinder(api, stack, flags)
  const decisions = await decide(context, finder, reader, stack.name, declared, promoted)
  const where = (test: (source: ImageSource) => boolean): readonly ComposeBuild[] =>
    declared.filter(build => test((decisions.get(build) as Decision).source))
  // A base is built again for the images that extend it if the builder may not have it, or has
  // another image with its name.
  const built = inBuildOrder(
    where(({ kind }) => kind === 'build'),
    context.readFileSync,
    where(source => ['shadowed', 'promoted'].includes(source.kind) || isUnnamed(source)),
  )
  const pulled = where(({ kind }) => kind === 'registry' || kind === 'shadowed').filter(
    build => !built.includes(build),
  )
  const own = stackBuilds(
    stack.name,
    declared.filter(build => !pulled.includes(build)),
    context.readFileSync,
  )
  const builds: PlannedBuild[] = []
  for (const build of built.flatMap(each => own.filter(build => build.declared === each))) {
    const { source, inputs } = decisions.get(build.declared) as Decision
    builds.push({
      ...build,
      inputs: await inputs(),
      reason: source.kind === 'build' ? source.reason : undefined,
      writtenPaths: context.attempt ? [] : writtenPathsIn(stack, build.context),
      isOnlyBase: source.kind === 'kept' || source.kind === 'promoted',
    })
  }
  await reader.saveCache()
  const unnamed = new Map<StackBuild, KeptImage>()
  const notes = new Map<string, string>()
  const kept: string[] = []
  for (const [each, { source }] of decisions) {
    const build = own.find(({ declared }) => declared === each)
    if (build && isUnnamed(source)) unnamed.set(build, source)
    if (build && keepsEachVersion(each, source, flags)) kept.push(...imageNamesOf(build))
    const note = build && source.kind === 'shadowed' ? undefined : noteOf(each, source, flags)
    if (note !== undefined) notes.set((build ?? each).image, note)
  }
  // Nodes can pull an image only by the name of its repository.
  const pushed = flags.push ? builds.filter(build => !build.isOnlyBase) : []
  const inRegistry = [...pulled, ...pushed.map(build => build.declared)].map(({ image }) => image)
  for (const { image, declared } of pushed)
    if (notes.has(image)) notes.set(declared.image, notes.get(image) ?? '')
  const ownNames = new Set(own.flatMap(imageNamesOf))
  return { ...withBuildNames(stack, own, inRegistry), builds, unnamed, kept, ownNames, notes }
}

/** Bases come first, because they are inputs of the builds that extend them. */
async function decide(
  context: CommandContext,
  finder: SourceFinder,
  reader: InputReader,
  stack: string,
  declared: readonly ComposeBuild[],
  promoted: ReadonlySet<string>,
): Promise<ReadonlyMap<ComposeBuild, Decision>> {
  const { attempt, readFileSync } = context
  const named = stackBuilds(stack, declared, readFileSync)
  const decisions = new Map<ComposeBuild, Decision>()
  const read = async (build: ComposeBuild): Promise<BuildInputs> => {
    const bases = new Map<string, BaseInputs>()
    for (const base of basesOf(build, declared, readFileSync))
      bases.set(base.service, await baseInputs(decisions.get(base) as Decision))
    try {
      if (attempt) guardBuild(build, attempt.files)
      return await reader.read(build, bases)
    } catch (cause) {
      context.interrupt.throwIfAborted()
      throw new Failure(`${build.place}: ${messageOf(cause)}`, { cause })
    }
  }
  for (const each of inBuildOrder(declared, readFileSync)) {
    const build = named.find(({ declared }) => declared === each) as StackBuild
    let reading: Promise<BuildInputs> | undefined
    const inputs = (): Promise<BuildInputs> => (reading ??= read(each))
    const find = async (): Promise<ImageSource> =>
      attempt
        ? finder.findForCommit(build, await inputs(), undeployedImage(attempt, await inputs()))
        : finder.find(build, inputs)
    const source = promoted.has(shortName(each.image)) ? PROMOTED : await find()
    decisions.set(each, { source, inputs })
  }
  if (attempt) {
    const inputs = await Promise.all(decisions.values().map(each => each.inputs()))
    for (const key of attempt.builds.keys())
      if (!inputs.some(({ digest }) => digest === key)) attempt.builds.delete(key)
  }
  return decisions
}

/** A base that does not follow its source changes only if its image does. */
async function baseInputs({ source, inputs }: Decision): Promise<BaseInputs> {
  // A promoted base is built from the source for the images that extend it.
  if (source.kind === 'build' || source.kind === 'promoted' || source.isRecorded) return inputs()
  const digest = source.kind === 'kept' ? source.version.content || source.version.id : ''
  return { digest, isComplete: true }
}

function isUnnamed(source: ImageSource): source is KeptImage {
  return source.kind === 'kept' && source.name !== 'this'
}

/** One service's version may replace another's only if it is known to match the source. */
function keepsEachVersion(build: ComposeBuild, source: ImageSource, flags: BuildFlags): boolean {
  if (source.kind !== 'kept' || !source.isDeployed) return false
  return flags.build === false || !source.isRecorded || !isLocal(build.context)
}

function noteOf(build: ComposeBuild, source: ImageSource, flags: BuildFlags): string | undefined {
  if (source.kind === 'build') return source.reason && `built again, because ${source.reason}`
  if (flags.build === false || source.kind === 'promoted') return undefined
  if (source.isRecorded && isLocal(build.context)) return undefined
  const reason = source.isRecorded
    ? 'a remote context is not checked for changes'
    : source.kind === 'kept'
      ? 'no deploy of this stack has recorded the inputs of its image'
      : 'its image comes from the registry'
  return `not built, because ${reason}; use --build to build it`
}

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

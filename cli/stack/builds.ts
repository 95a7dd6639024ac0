// Builds the images of `build:` sections with BuildKit on one node, through the cluster's Docker
// API. The images are then available on every node.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BuildRecord } from '../../proto/index.ts'
import { StatusError, hasCode, messageOf } from '../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import type { BuildResults, BuiltImageIds } from '../../services/compose/deploy/local.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { IMAGE_ID_KEY } from '../../services/docker/buildkit/exported.ts'
import { builtContentOf } from '../../services/docker/images/content.ts'
import { findVersion } from '../../services/docker/images/version.ts'
import { shortName } from '../../services/spec/image.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { buildUnattended, rememberImage } from '../git-deploy/builds.ts'
import { baseNamesOf, imageNamesOf } from './build-order.ts'
import { addTag, retainBuild } from './build-tags.ts'
import { clusterImages } from './cluster-images.ts'
import { type StackBuild, writtenNames } from './image-names.ts'
import type { ImagePlan, PlannedBuild } from './image-plan.ts'
import type { BuildFlags, KeptImage } from './image-source.ts'
import { summaryOf } from './inputs/compare.ts'
import { withoutUnreadableData } from './inputs/unreadable.ts'
import { runDocker } from './program-output.ts'

/**
 * Runs the plan's builds, and gives the stack's names to the images that it will run.
 * @throws StatusError if a build fails
 */
export async function runBuilds(
  context: CommandContext,
  api: Api,
  plan: ImagePlan,
  { dryRun, push, pull }: BuildFlags & { readonly dryRun: boolean },
): Promise<BuildResults> {
  const { attempt } = context
  const ids = new Map<string, string>()
  const records: BuildRecord[] = []
  for (const planned of plan.builds) {
    const because = planned.reason === undefined ? '' : `, because ${planned.reason}`
    const what = `${planned.image} from ${planned.context}${because}`
    // A brief deploy does not report the dry run with which it checks --fail-on.
    if (!dryRun || !context.isBrief)
      context.stdout.write(`${dryRun ? 'Would build' : 'Building'} ${what}\n`)
    if (dryRun) continue
    const build = pull ? await withFreshBases(context, api, planned, plan) : planned
    const run = (): Promise<string> => buildImage(context, api, build)
    const id = await (attempt ? buildUnattended(context, api, build.service, run) : run())
    await retainBuild(api, id, build.image)
    for (const name of imageNamesOf(build)) ids.set(name, id)
    await requireOwnImages(api, ids, baseNamesOf(build, context.readFileSync))
    if (build.isOnlyBase) continue
    const image = await clusterImages(api).inspect(id)
    const version = { id, content: image ? builtContentOf(image) : '', digest: '' }
    records.push({ image: shortName(build.image), version, ...summaryOf(build.inputs) })
    // A commit must not replace an image that others use under the declared name.
    if (attempt) rememberImage(attempt, build.inputs, version)
    else await addDeclaredNames(context, api, build, id, push === true)
    if (!push) continue
    const declared = shortName(build.declared.image)
    ids.set(declared, id)
    context.stdout.write(`Pushing ${build.declared.image}\n`)
    await docker(context, api, build.declared.image, ['push', build.declared.image])
    await requireOwnImages(api, ids, [declared])
  }
  for (const [build, image] of plan.unnamed) {
    if (attempt)
      context.stdout.write(`Reusing ${build.image}, because its inputs have not changed\n`)
    const id = dryRun ? image.version.id : await restoreNames(api, build, image)
    // In a dry run, the leader would otherwise plan with the image that has the name.
    if (image.name === 'other' || ids.has(shortName(build.image)))
      for (const name of imageNamesOf(build)) ids.set(name, id)
    if (image.inputs) {
      const version = { ...image.version, id }
      records.push({ image: shortName(build.image), version, ...summaryOf(image.inputs) })
    }
  }
  // The leader would replace a promoted image with what was built only as a base.
  for (const build of plan.builds)
    if (build.isOnlyBase && !plan.unnamed.keys().some(({ image }) => image === build.image))
      for (const name of imageNamesOf(build)) ids.delete(name)
  return { ids, records, kept: plan.kept }
}

/** @returns the image's ID, which is that of a copy if a build has just replaced the original */
async function restoreNames(api: Api, build: StackBuild, { version }: KeptImage): Promise<string> {
  const id = (await findVersion(clusterImages(api), build.image, version))?.image.Id
  if (id === undefined)
    throw new StatusError('Unavailable', `no available node has image ${build.image}`)
  for (const name of imageNamesOf(build)) await addTag(api, id, name)
  await retainBuild(api, id, build.image)
  return id
}

/** The stack itself needs a declared name only for a push. */
async function addDeclaredNames(
  context: CommandContext,
  api: Api,
  build: StackBuild,
  id: string,
  isPushed: boolean,
): Promise<void> {
  const { image, place } = build.declared
  for (const name of writtenNames(build.declared))
    await addTag(api, id, name).catch((error: unknown) => {
      if ((isPushed && name === image) || !hasCode(error, 'PermissionDenied')) throw error
      context.stderr.write(
        `Warning: ${place}: the stack runs this build as ${build.image}, but it cannot be tagged ${name}: ${messageOf(error)}\n`,
      )
    })
}

/**
 * BuildKit's `--pull` would also look for the stack's own builds in a registry. If the build uses
 * one of those, its other bases are pulled beforehand instead.
 */
async function withFreshBases(
  context: CommandContext,
  api: Api,
  build: PlannedBuild,
  { ownNames }: ImagePlan,
): Promise<PlannedBuild> {
  const bases = new Set(baseNamesOf(build, context.readFileSync))
  if (bases.isDisjointFrom(ownNames)) return { ...build, flags: [...build.flags, '--pull'] }
  for (const name of bases.difference(ownNames))
    if (name !== shortName('scratch')) await docker(context, api, name, ['pull', name])
  return build
}

/**
 * `FROM` and a push accept only names, which a concurrent build can move to its own image.
 * @throws StatusError Aborted if one of the names no longer refers to the image built for it
 */
async function requireOwnImages(
  api: Api,
  built: BuiltImageIds,
  names: readonly string[],
): Promise<void> {
  for (const name of names)
    if (built.has(name) && (await clusterImages(api).inspect(name))?.Id !== built.get(name))
      throw new StatusError(
        'Aborted',
        `image ${name} was replaced while this deploy was using it; deploy again`,
      )
}

/**
 * @returns the image's ID on the builder
 * @throws StatusError if the build fails
 */
async function buildImage(
  context: CommandContext,
  api: Api,
  planned: PlannedBuild,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'skein-build-'))
  try {
    const build = withoutUnreadableData(planned, planned.writtenPaths, directory)
    // With the containerd image store, `--iidfile` can report a digest that is not an image ID.
    const metadataFile = join(directory, 'metadata.json')
    await docker(context, api, build.image, buildArguments(context, build, metadataFile), build)
    const id = asObject(tryParseJson(readFileSync(metadataFile, 'utf8')))[IMAGE_ID_KEY]
    if (typeof id === 'string') return id
    throw new StatusError('Unknown', `the build did not report the ID of image ${build.image}`)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function buildArguments(
  context: CommandContext,
  build: ComposeBuild,
  metadataFile: string,
): readonly string[] {
  const progress = context.isBrief ? 'auto' : context.progress
  return [
    'buildx',
    'build',
    '--load',
    `--metadata-file=${metadataFile}`,
    '--tag',
    build.image,
    ...(progress === 'auto' ? [] : ['--progress', progress]),
    ...build.flags,
    ...(build.dockerfile === undefined ? [] : ['--file', '-']),
    build.context,
  ]
}

async function docker(
  context: CommandContext,
  api: Api,
  image: string,
  words: readonly string[],
  build?: ComposeBuild,
): Promise<void> {
  const input = build?.dockerfile
  await api.withDockerHost(host => {
    // Select the `default` builder, which is the engine at DOCKER_HOST, instead of the builder that
    // the user has selected. The user's TLS settings are cleared because they apply to a different
    // address.
    const env = {
      ...build?.env,
      DOCKER_HOST: host,
      BUILDX_BUILDER: 'default',
      BUILDX_METADATA_PROVENANCE: 'disabled',
      DOCKER_CONTEXT: '',
      DOCKER_TLS: '',
      DOCKER_TLS_VERIFY: '',
    }
    return runDocker(context, image, words, { env, ...(input !== undefined && { input }) })
  })
}

// Builds the images of `build:` sections with BuildKit on one node, through the cluster's Docker
// API. The images are then available on every node.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BuiltImageIds } from '../../services/compose/deploy/local.ts'
import type { ComposeBuild, Stack } from '../../services/compose/stack.ts'
import { StatusError, hasCode } from '../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { IMAGE_ID_KEY } from '../../services/docker/buildkit/exported.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { usage } from '../failure.ts'
import { baseNamesOf, imageNamesOf, inBuildOrder } from './build-order.ts'
import { retainBuild } from './build-tags.ts'
import { clusterImages, hasDeployedImage } from './deployed-image.ts'

const REGISTRY_LIMIT_MS = 10_000

export interface BuildFlags {
  readonly build?: boolean
  readonly push?: boolean
}

/**
 * Returns the builds to run, in order. With `--build`, these are all builds. Otherwise they are
 * those whose images are missing from all nodes and from their registry.
 * @throws Failure (usage) if an image to push has no registry or the builds form a cycle
 */
export async function planBuilds(
  context: CommandContext,
  api: Api,
  stack: Stack,
  flags: BuildFlags,
): Promise<readonly ComposeBuild[]> {
  const { builds } = stack
  if (flags.push === true) requireRegistryNames(builds)
  // Services may share an image, which is then built once.
  const images = [...new Map(builds.map(build => [build.image, build])).values()]
  const missing: ComposeBuild[] = []
  const untagged: ComposeBuild[] = []
  for (const build of images) {
    if (flags.build === true) missing.push(build)
    else if (await imageExists(api, build)) continue
    else if (flags.push !== true && (await keepsImage(api, stack, build))) untagged.push(build)
    else missing.push(build)
  }
  const wanted = inBuildOrder(missing, context.readFileSync, untagged)
  for (const build of images)
    if (!wanted.includes(build))
      context.stderr.write(
        `Warning: ${build.place}: skipped because image ${build.image} already exists; use --build to rebuild it\n`,
      )
  return wanted
}

/** @throws StatusError if a build fails */
export async function runBuilds(
  context: CommandContext,
  api: Api,
  builds: readonly ComposeBuild[],
  { dryRun, push }: { readonly dryRun: boolean; readonly push: boolean },
): Promise<BuiltImageIds> {
  const built = new Map<string, string>()
  for (const build of builds) {
    if (dryRun) {
      context.stdout.write(`Would build ${build.image} from ${build.context}\n`)
      continue
    }
    const id = await buildImage(context, api, build)
    await retainBuild(api, id, build.image)
    for (const name of imageNamesOf(build)) built.set(name, id)
    await requireOwnImages(api, built, baseNamesOf(build, context.readFileSync))
    if (!push) continue
    await docker(context, api, ['push', build.image])
    await requireOwnImages(api, built, imageNamesOf(build))
  }
  return built
}

/**
 * `FROM` and a push accept only names, which a concurrent build can move to its own image.
 * @throws StatusError Aborted if one of the names no longer refers to the image built for it
 */
export async function requireOwnImages(
  api: Api,
  built: BuiltImageIds,
  names: readonly string[],
): Promise<void> {
  for (const name of names)
    if (built.has(name) && (await clusterImages(api).inspect(name))?.Id !== built.get(name))
      throw new StatusError(
        'Aborted',
        `image ${name} was replaced while this deploy was using it; deploy again, and give each stack its own image names`,
      )
}

/**
 * @returns the image's ID on the builder
 * @throws StatusError if the build fails
 */
export async function buildImage(
  context: CommandContext,
  api: Api,
  build: ComposeBuild,
): Promise<string> {
  context.stdout.write(`Building ${build.image} from ${build.context}\n`)
  const directory = mkdtempSync(join(tmpdir(), 'skein-build-'))
  try {
    // With the containerd image store, `--iidfile` can report a digest that is not an image ID.
    const metadataFile = join(directory, 'metadata.json')
    await docker(context, api, buildArguments(context, build, metadataFile), build)
    const id = asObject(tryParseJson(readFileSync(metadataFile, 'utf8')))[IMAGE_ID_KEY]
    if (typeof id === 'string') return id
    throw new StatusError('Unknown', `the build did not report the ID of image ${build.image}`)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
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

/**
 * Whether the image exists on a node or, if the Compose file specifies an image name, in its
 * registry. An image that cannot be checked is assumed to exist; the deploy reports it later if it
 * is missing.
 */
async function imageExists(api: Api, { image, isNamed }: ComposeBuild): Promise<boolean> {
  const name = encodeURI(image)
  const has = (path: string): Promise<boolean> =>
    api.docker('GET', path).then(
      response => {
        response.resume()
        return true
      },
      (error: unknown) => isNamed && hasCode(error, 'Unavailable'),
    )
  return (await has(`/images/${name}/json`)) || (isNamed && has(`/distribution/${name}/json`))
}

/** Whether the services can keep their deployed image, although no node has its name. */
async function keepsImage(api: Api, stack: Stack, { image }: ComposeBuild): Promise<boolean> {
  if (!(await hasDeployedImage(api, stack, image))) return false
  // The managers would switch to an unrelated registry image that has the generated name.
  const response = await api
    .docker('GET', `/distribution/${encodeURI(image)}/json`, REGISTRY_LIMIT_MS)
    .catch(() => undefined)
  response?.resume()
  return response === undefined
}

function buildArguments(
  context: CommandContext,
  build: ComposeBuild,
  metadataFile: string,
): readonly string[] {
  const { progress } = context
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
    return context.showProgram('docker', words, { env, ...(input !== undefined && { input }) })
  })
}

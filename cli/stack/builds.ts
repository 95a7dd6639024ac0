// Builds the images of `build:` sections with BuildKit on one node, through the cluster's Docker
// API. The images are then available on every node.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BuiltImageIds } from '../../services/compose/deploy/local.ts'
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { StatusError, hasCode, messageOf } from '../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../runtime/json.ts'
import { IMAGE_ID_KEY } from '../../services/docker/buildkit/exported.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { shortName } from '../../services/spec/image.ts'
import { baseNamesOf, imageNamesOf } from './build-order.ts'
import { addTag, retainBuild } from './build-tags.ts'
import { clusterImages } from './cluster-images.ts'
import { writtenNames } from './image-names.ts'
import type { ImagePlan } from './image-plan.ts'

/** @throws StatusError if a build fails */
export async function runBuilds(
  context: CommandContext,
  api: Api,
  { builds, unnamed }: ImagePlan,
  { dryRun, push }: { readonly dryRun: boolean; readonly push: boolean },
): Promise<BuiltImageIds> {
  const built = new Map<string, string>()
  if (!dryRun) for (const [name, id] of unnamed) await addTag(api, id, name)
  for (const build of builds) {
    if (dryRun) {
      context.stdout.write(`Would build ${build.image} from ${build.context}\n`)
      continue
    }
    const id = await buildImage(context, api, build)
    await retainBuild(api, id, build.image)
    for (const name of imageNamesOf(build)) built.set(name, id)
    await requireOwnImages(api, built, baseNamesOf(build, context.readFileSync))
    const { image, place } = build.declared
    // The stack itself needs a declared name only for a push.
    for (const name of writtenNames(build.declared))
      await addTag(api, id, name).catch((error: unknown) => {
        if ((push && name === image) || !hasCode(error, 'PermissionDenied')) throw error
        context.stderr.write(
          `Warning: ${place}: the stack runs this build as ${build.image}, but it cannot be tagged ${name}: ${messageOf(error)}\n`,
        )
      })
    if (!push) continue
    built.set(shortName(image), id)
    await docker(context, api, ['push', image])
    await requireOwnImages(api, built, [shortName(image)])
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
        `image ${name} was replaced while this deploy was using it; deploy again`,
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

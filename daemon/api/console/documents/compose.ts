// Converts a compose file to a deploy request, as `skein deploy` does for a file on disk.
import { make } from '../../../../proto/codec.ts'
import type { ComposeDeployRequest } from '../../../../proto/console.ts'
import {
  type DeployStackRequest,
  type Service,
  type ServiceSpecInit,
  v1,
} from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import {
  type ClusterObjects,
  withExistingNames,
} from '../../../../services/compose/existing-names.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import { withSourcePositions } from '../../../../services/compose/request/error-positions.ts'
import { type DeployClient, locate } from '../../../../services/compose/request/locate.ts'
import { withPinnedImage } from '../../../../services/compose/request/pinned.ts'
import { deployRequest } from '../../../../services/compose/request/request.ts'
import { sourceOfText } from '../../../../services/compose/source/capture.ts'
import { standaloneOptions } from '../../../../services/compose/source/standalone.ts'
import type { Stack } from '../../../../services/compose/stack.ts'
import { nameOf, specName } from '../../../../services/model/object-names.ts'

export interface ComposeJobInput extends ComposeDeployRequest {
  /** The names of the current versions of secrets and configs, keyed by `STACK KIND NAME`. */
  readonly storedNames: ReadonlyMap<string, string>
}

/** Queries that depend on the file's content. The daemon runs them with the user's permissions. */
export interface ComposeQueries {
  /** Returns the services of these stacks, and the names and labels of all volumes. */
  readonly objects: (stacks: readonly string[]) => Promise<ClusterObjects>
  readonly locatePaths: DeployClient['locatePaths']
}

interface PreparedDeploy extends Pick<Stack, 'places' | 'warnings'> {
  readonly request: DeployStackRequest
}

/** @throws StatusError that lists each error and its position, one per line */
export async function prepareDeploy(
  input: ComposeJobInput,
  queries: ComposeQueries,
): Promise<PreparedDeploy> {
  const { text, variables, prune, dryRun, keepImages = false, storedNames } = input
  const options = standaloneOptions(input, ({ stack, kind, name }) =>
    storedNames.get(`${stack} ${kind} ${name}`),
  )
  const written = parseCompose(text, options)
  const { services, volumes } = await queries.objects([
    written.name,
    written.writtenName ?? written.name,
  ])
  const read = withExistingNames(written, { services, volumes }, changes =>
    parseCompose(text, { ...options, ...changes }),
  )
  const [build] = read.builds
  if (build)
    throw new StatusError(
      'InvalidArgument',
      `${build.place}: the console cannot build images; deploy the file with skein deploy, or specify an existing image`,
    )
  try {
    const { stack, locations, kept } = await locate(withPinnedImages(read, services), {
      nodeId: async () => '',
      locatePaths: queries.locatePaths,
      services: async () => services,
    })
    const source = sourceOfText(text, variables, read)
    // After a rollback, a tag still refers to the bad image, which the console cannot rebuild.
    const images = { keepImages, avoidEarlierImages: true }
    const request = deployRequest(stack, { prune, dryRun, ...images, locations, source })
    return { request, places: read.places, warnings: [...read.warnings, ...kept.map(keptWarning)] }
  } catch (error) {
    throw withSourcePositions(error, read.places)
  }
}

function keptWarning(path: string): string {
  return `${path} keeps its deployed files because the console cannot upload local files; use skein deploy to update them`
}

function withPinnedImages(stack: Stack, services: readonly Service[]): Stack {
  const present = new Map(services.map(each => [nameOf(each), each]))
  const specs = [...stack.services].map(([key, init]): [string, ServiceSpecInit] => {
    const spec = make(v1.ServiceSpec, init)
    return [key, withPinnedImage(spec, present.get(specName(spec))) ?? init]
  })
  return { ...stack, services: new Map(specs) }
}

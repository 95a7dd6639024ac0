// Plans and deploys a compose file submitted from the console, as `skein deploy` does for a file on
// disk.
import { make } from '../../../proto/codec.ts'
import type { ComposeDeployRequest } from '../../../proto/console.ts'
import {
  type DeployStackResponse,
  type Service,
  type ServiceSpecInit,
  StackChange,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { StatusError, ignoreCodes } from '../../../runtime/errors.ts'
import { withExistingNames } from '../../../services/compose/existing-names.ts'
import { locate } from '../../../services/compose/request/locate.ts'
import { withSourcePositions } from '../../../services/compose/request/error-positions.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { withPinnedImage } from '../../../services/compose/request/pinned.ts'
import { deployRequest, requireAtomicSupport } from '../../../services/compose/request/request.ts'
import { sourceOfText } from '../../../services/compose/source/capture.ts'
import { standaloneOptions } from '../../../services/compose/source/standalone.ts'
import { type ExternalContent, SOURCE_LABEL, type Stack } from '../../../services/compose/stack.ts'
import { nameOf, specName } from '../../../services/model/object-names.ts'
import type { Control } from '../docker/backend.ts'
import type { UserCalls } from '../https/site.ts'
import { controlOf } from './bridge.ts'

/**
 * @returns the managers' response, with the compose file's warnings listed first
 * @throws StatusError that lists each error and its position, one per line
 */
export async function deployText(
  calls: UserCalls,
  body: unknown,
  caller: Caller,
): Promise<DeployStackResponse> {
  const { name, text, variables, prune, dryRun, keepImages = false } = parseDeployRequest(body)
  const control = controlOf(calls, caller)
  const [{ services }, { volumes }, storedName] = await Promise.all([
    control.listServices({}),
    control.listVolumes({}),
    storedNames(control),
  ])
  const options = standaloneOptions({ name, variables }, storedName)
  const written = parseCompose(text, options)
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
      locatePaths: control.locatePaths,
      services: async () => services,
    })
    const source = sourceOfText(text, variables, read)
    // After a rollback, a tag still refers to the bad image, which the console cannot rebuild.
    const images = { keepImages, avoidEarlierImages: true }
    const request = deployRequest(stack, { prune, dryRun, ...images, locations, source })
    if (stack.isAtomic)
      requireAtomicSupport(await control.deployStack({ ...request, dryRun: true }))
    const response = await control.deployStack(request)
    return {
      ...response,
      warnings: [
        ...read.warnings,
        ...kept.map(keptWarning),
        ...emptyPaths(response),
        ...response.warnings,
      ],
    }
  } catch (error) {
    throw withSourcePositions(error, read.places)
  }
}

function keptWarning(path: string): string {
  return `${path} keeps its deployed files because the console cannot upload local files; use skein deploy to update them`
}

/** Returns warnings about relative mount paths that are replaced with an empty volume. */
function emptyPaths({ steps }: DeployStackResponse): readonly string[] {
  return steps
    .filter(
      ({ kind, name, change }) =>
        kind === 'path' && name.startsWith('.') && change === StackChange.ADD,
    )
    .map(
      ({ name }) =>
        `${name} will start as an empty directory because the console cannot upload local files; use skein deploy to copy them`,
    )
}

function parseDeployRequest(body: unknown): ComposeDeployRequest {
  const given = (body ?? {}) as Readonly<Record<string, unknown>>
  const text = (key: string): string =>
    typeof given[key] === 'string'
      ? given[key].replace(/^\ufeff/, '').replaceAll(/\r\n?/g, '\n')
      : ''
  return {
    name: text('name'),
    text: text('text'),
    variables: text('variables'),
    prune: given['prune'] === true,
    keepImages: given['keepImages'] === true,
    // Default to a dry run unless the request explicitly disables it.
    dryRun: given['dryRun'] !== false,
  }
}

/** Returns a function that finds the current version of a stack's secret or config. */
async function storedNames(
  control: Control,
): Promise<(content: ExternalContent) => string | undefined> {
  const [secrets, configs, { stacks }] = await Promise.all([
    control.listSecrets({}).catch(ignoreCodes('PermissionDenied')),
    control.listConfigs({}).catch(ignoreCodes('PermissionDenied')),
    control.listStacks({}),
  ])
  return ({ stack, kind, name }) => {
    const current = stacks.find(each => nameOf(each.stack) === stack)?.stack?.spec?.[`${kind}s`]
    const versions = ((kind === 'secret' ? secrets?.secrets : configs?.configs) ?? [])
      .filter(each => (each.spec?.annotations?.labels[SOURCE_LABEL] ?? nameOf(each)) === name)
      .map(nameOf)
    return versions.find(version => current?.includes(version))
  }
}

function withPinnedImages(stack: Stack, services: readonly Service[]): Stack {
  const present = new Map(services.map(each => [nameOf(each), each]))
  const specs = [...stack.services].map(([key, init]): [string, ServiceSpecInit] => {
    const spec = make(v1.ServiceSpec, init)
    return [key, withPinnedImage(spec, present.get(specName(spec))) ?? init]
  })
  return { ...stack, services: new Map(specs) }
}

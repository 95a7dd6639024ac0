// Plans and deploys a compose file submitted from the console.
import { make } from '../../../proto/codec.ts'
import type { ComposeDeployRequest } from '../../../proto/console.ts'
import { type DeployStackResponse, StackChange, v1 } from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import type { ClusterObjects } from '../../../services/compose/existing-names.ts'
import { withSourcePositions } from '../../../services/compose/request/error-positions.ts'
import { requireAtomicSupport } from '../../../services/compose/request/request.ts'
import { SOURCE_LABEL, STACK_LABEL } from '../../../services/compose/stack.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { Control } from '../docker/backend.ts'
import type { DocumentContext } from './documents/queue.ts'

/**
 * @returns the managers' response, with the compose file's warnings listed first
 * @throws StatusError that lists each error and its position, one per line
 */
export async function deployText(
  { control, run }: DocumentContext,
  body: unknown,
): Promise<DeployStackResponse> {
  const input = { ...parseDeployRequest(body), storedNames: await storedNames(control) }
  const { request, places, warnings } = await run('prepareDeploy', input, {
    objects: stacks => objectsOf(control, stacks),
    locatePaths: control.locatePaths,
  })
  try {
    if (request.atomic)
      requireAtomicSupport(await control.deployStack({ ...request, dryRun: true }))
    const response = await control.deployStack(request)
    return { ...response, warnings: [...warnings, ...emptyPaths(response), ...response.warnings] }
  } catch (error) {
    throw withSourcePositions(error, places)
  }
}

/** Omits what the parser does not need, because the result is copied to another process. */
async function objectsOf(control: Control, stacks: readonly string[]): Promise<ClusterObjects> {
  const [{ services }, { volumes }] = await Promise.all([
    control.listServices({}),
    control.listVolumes({}),
  ])
  return {
    services: services.filter(({ spec }) =>
      stacks.includes(spec?.annotations?.labels[STACK_LABEL] ?? ''),
    ),
    volumes: volumes.map(({ spec }) =>
      make(v1.Volume, { spec: { annotations: spec?.annotations ?? null } }),
    ),
  }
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

/** Finds the current version of each stack's secrets and configs. */
async function storedNames(control: Control): Promise<ReadonlyMap<string, string>> {
  const [secrets, configs, { stacks }] = await Promise.all([
    control.listSecrets({}).catch(ignoreCodes('PermissionDenied')),
    control.listConfigs({}).catch(ignoreCodes('PermissionDenied')),
    control.listStacks({}),
  ])
  const names = new Map<string, string>()
  for (const kind of ['secret', 'config'] as const) {
    const versions = (kind === 'secret' ? secrets?.secrets : configs?.configs) ?? []
    const sources = new Map(
      versions.map(each => [
        nameOf(each),
        each.spec?.annotations?.labels[SOURCE_LABEL] ?? nameOf(each),
      ]),
    )
    for (const { stack } of stacks)
      for (const version of stack?.spec?.[`${kind}s`] ?? []) {
        const key = `${nameOf(stack)} ${kind} ${sources.get(version)}`
        if (sources.has(version) && !names.has(key)) names.set(key, version)
      }
  }
  return names
}

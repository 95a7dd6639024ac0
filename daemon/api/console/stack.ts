// Plans and deploys a compose file submitted from the console.
import type { ComposeDeployRequest } from '../../../proto/console.ts'
import type { DeployStackResponse } from '../../../proto/index.ts'
import { ignoreCodes, messageOf, StatusError } from '../../../runtime/errors.ts'
import { applyPlan } from '../../../services/compose/deploy/apply.ts'
import { takeCheckpoint } from '../../../services/compose/deploy/checkpoint.ts'
import { planQueries } from '../../../services/compose/deploy/queries.ts'
import { SOURCE_LABEL } from '../../../services/compose/stack.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { Control } from '../docker/backend.ts'
import type { DocumentContext } from './documents/queue.ts'

/**
 * @returns the managers' response, with the compose file's warnings listed first
 * @throws StatusError that lists each error and its position, one per line
 */
export async function deployText(
  { control, run, clock, signal }: DocumentContext,
  body: unknown,
): Promise<DeployStackResponse> {
  const input = { ...parseDeployRequest(body), storedNames: await storedNames(control) }
  const { plan, fileWarnings } = await run('planText', input, planQueries(control))
  const response = await applyPlan(plan, control, {
    dryRun: input.dryRun,
    planToken: input.planToken,
    checkpoint: request =>
      takeCheckpoint(control, request, { clock, signal }).then(
        ({ checkpoint }) => checkpoint.id,
        (error: unknown) => {
          throw new StatusError(
            'FailedPrecondition',
            `${messageOf(error)}; nothing was changed; to continue, select "Deploy without a checkpoint"`,
          )
        },
      ),
  })
  return { ...response, warnings: [...fileWarnings, ...response.warnings] }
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
    force: given['force'] === true,
    keepImages: given['keepImages'] === true,
    imagesFrom: text('imagesFrom'),
    ignoreMigrationErrors: given['ignoreMigrationErrors'] === true,
    skipCheckpoint: given['skipCheckpoint'] === true,
    planToken: text('planToken'),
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

import { Command } from 'commander'
import type { Service } from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, noSettings, usage } from '../../failure.ts'
import { Flags } from '../../spec/flags.ts'
import { addMessageOption, addRolloutWaitOptions } from '../../spec/options.ts'
import { fetchReferences } from '../../spec/references.ts'
import { updateSpec } from '../../spec/update.ts'
import { readEnv } from '../env.ts'
import { withImageFlags } from '../image.ts'
import { withSecurityFiles } from '../security-files.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'
import { changeService } from './change.ts'
import { checkNodes } from '../../wait/unapplied.ts'
import { throwLast } from '../each.ts'
import { addServiceOptions } from '../../spec/service-options.ts'

/** Flags that do not change the service's spec. */
const NOT_CHANGES = ['message', 'detach', 'quiet', 'timeout', 'waitWatch', 'rollback']

/**
 * `service update` applies the flags to a service's spec, then waits for the service to converge.
 */
export function command(context: CommandContext): Command {
  return addServiceOptions(addMessageOption(addRolloutWaitOptions(new Command('update'))), 'update')
    .description('Update a service and replace its tasks in a rolling update')
    .argument('<service>', 'name or ID')
    .option('--args <args>', "arguments to pass to the service's command")
    .option(
      '--force',
      'replace the tasks (or rerun the job) even if nothing has changed, and update even if a database would start without its data, or data would get a second writer',
    )
    .option('--image <image>', 'image to run')
    .option('--rollback', 'roll back to the previous spec')
    .action(async (reference: string, values: WaitFlags) => {
      const flags = new Flags({ ...values })
      const changes = Object.entries(values).filter(
        ([name, value]) =>
          !NOT_CHANGES.includes(name) &&
          !(name === 'healthcheck' && value === true) &&
          !(name === 'resolveImage' && value === false),
      )
      const isRollback = flags.bool('rollback') === true
      if (isRollback && changes.some(([name]) => name !== 'force')) {
        throw usage('--rollback cannot be combined with other changes')
      }
      if (!isRollback && changes.length === 0) throw noSettings('service')
      const api = await context.connect()
      const service = isRollback
        ? await rollBack(context, api, reference, {
            message: flags.text('message'),
            force: flags.bool('force'),
          })
        : await update(context, api, reference, await withSecurityFiles(context, flags))
      context.stdout.write(`${reference}\n`)
      await waitForAll(context, api, [service], values, isRollback ? 'rollback' : 'update')
      if (values.detach !== true) throwLast(context, await checkNodes(context, api, [service]))
    })
}

async function update(
  context: CommandContext,
  api: Api,
  reference: string,
  flags: Flags,
): Promise<Service> {
  const env = await readEnv(context, flags)
  const references = await fetchReferences(api, flags)
  const { service, warnings } = await changeService(api, reference, async before => {
    const requested = updateSpec(before, flags, references, env)
    return {
      spec: await withImageFlags(context, flags, requested),
      message: flags.text('message') ?? '',
      ...(flags.bool('force') && { force: true }),
      ...(flags.text('image') !== undefined && { refreshImage: true }),
    }
  })
  for (const warning of warnings) context.stderr.write(`Warning: ${warning}\n`)
  return service
}

interface RollbackOptions {
  readonly revision?: number
  readonly message?: string | undefined
  readonly force?: boolean | undefined
}

/**
 * Rolls a service back to its previous spec, or to the spec of the given revision.
 * @throws Failure if there is no spec to roll back to
 */
export async function rollBack(
  context: CommandContext,
  api: Api,
  reference: string,
  { revision, message = '', force }: RollbackOptions,
): Promise<Service> {
  const { service, warnings } = await changeService(
    api,
    reference,
    ({ previousSpec, workingSpec }) => {
      if (revision === undefined && !previousSpec && !workingSpec) {
        throw new Failure(`service ${reference} does not have a previous spec`)
      }
      return {
        rollback: true,
        message,
        ...(force && { force }),
        ...(revision !== undefined && { revision }),
      }
    },
  )
  for (const warning of warnings) context.stderr.write(`Warning: ${warning}\n`)
  return service
}

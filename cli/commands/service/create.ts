import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { randomName } from '../../../services/task/random-name.ts'
import { createSpec } from '../../spec/create.ts'
import { Flags } from '../../spec/flags.ts'
import { addMessageOption, addWaitOptions } from '../../spec/options.ts'
import { fetchReferences } from '../../spec/references.ts'
import { collect } from '../../filters.ts'
import { readEnv } from '../env.ts'
import { withImageFlags } from '../image.ts'
import { announceRoutes } from '../route/announce.ts'
import { withSecurityFiles } from '../security-files.ts'
import { waitForAll, type WaitFlags } from '../wait.ts'
import { checkNodes } from '../../wait/unapplied.ts'
import { throwLast } from '../each.ts'
import { addServiceOptions } from '../../spec/service-options.ts'

/** `service create` prints the new service's ID, then waits for the service to converge. */
export function command(context: CommandContext): Command {
  return addServiceOptions(addMessageOption(addWaitOptions(new Command('create'))), 'create')
    .description('Create a service')
    .argument('<image>')
    .argument('[command...]', "command and arguments that override the image's CMD")
    .option('--name <name>', 'name of the service')
    .option(
      '--mode <mode>',
      'service mode: replicated, global, replicated-job or global-job (default: replicated, or replicated-job with --schedule)',
    )
    .option('--env-file <file>', 'read environment variables from a file (repeatable)', collect)
    .option('--force', 'create the service even if data would get a second writer')
    .passThroughOptions()
    .action(async (image: string, args: readonly string[], values: WaitFlags) => {
      const flags = await withSecurityFiles(context, new Flags({ ...values }))
      const api = await context.connect()
      const env = await readEnv(context, flags)
      const references = await fetchReferences(api, flags)
      const name = flags.text('name') ?? randomName(context.random)
      const requested = createSpec({ name, image, args, flags, references, env })
      const spec = await withImageFlags(context, flags, requested)
      const { service, warnings } = await api.control.createService({
        spec,
        message: flags.text('message') ?? '',
        ...(flags.bool('force') && { force: true }),
      })
      if (service === null)
        throw new Failure('unexpected response from the manager: the service is missing')
      for (const warning of warnings) context.stderr.write(`Warning: ${warning}\n`)
      context.stdout.write(`${service.id}\n`)
      await waitForAll(context, api, [service], values, 'create')
      if (values.detach !== true) throwLast(context, await checkNodes(context, api, [service]))
      // Scripts read the service's ID from stdout.
      await announceRoutes(context, api, [service], values.quiet ? undefined : context.stderr)
    })
}

import { Command, Option } from 'commander'
import { CHANNEL_TYPES } from '../../../services/alerts/destination.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { matches } from '../../../services/permissions/permissions.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { readTextFile } from '../../flags/text-file.ts'
import { OBJECT_NAMES } from '../get.ts'

interface CreateFlags {
  readonly type: string
  readonly urlStdin?: boolean
  readonly signingSecretFile?: string
  readonly stack?: readonly string[]
  readonly severity?: string
  readonly deploys?: boolean
  readonly allowHttp?: boolean
  readonly replace?: boolean
}

export function command(context: CommandContext): Command {
  return new Command('create')
    .description('Create an alert channel. Without --url-stdin, the command prompts for its URL')
    .argument('<name>')
    .addOption(
      new Option('--type <type>', 'type of the receiver')
        .choices(CHANNEL_TYPES)
        .makeOptionMandatory(),
    )
    .option('--url-stdin', 'read the URL, which is a credential, from standard input')
    .option(
      '--stack <pattern>',
      'send only the alerts of these stacks, e.g. shop* (repeatable)',
      collect,
    )
    .addOption(
      new Option('--severity <level>', 'minimum severity (default: warning)').choices([
        'warning',
        'critical',
      ]),
    )
    .option('--deploys', 'also send new services and completed updates')
    .option('--allow-http', 'allow a connection without TLS')
    .option(
      '--signing-secret-file <path>',
      "file with the key that signs a webhook's requests (default: generate one)",
    )
    .option(
      '--replace',
      'change an existing channel, keeping its queue and the filters that you omit',
    )
    .action((name: string, flags: CreateFlags) => create(context, name, flags))
}

async function create(context: CommandContext, name: string, flags: CreateFlags): Promise<void> {
  const { type, stack = [], allowHttp = false } = flags
  const { urlStdin, signingSecretFile: secretFile, replace = false } = flags
  if (urlStdin && secretFile === '-')
    throw usage('standard input cannot supply both the URL and the signing secret')
  const url = await (urlStdin ? readTextFile(context, '-') : context.ask('URL: ', { hidden: true }))
  if (url === undefined)
    throw usage(
      'cannot prompt for the URL because no terminal is attached',
      'pass the URL on standard input, and add --url-stdin',
    )
  const signingSecret = secretFile === undefined ? '' : await readTextFile(context, secretFile)
  if (secretFile !== undefined && signingSecret === '') throw usage(`${secretFile} is empty`)
  const api = await context.connect()
  // A new URL alone must not make a team's channel receive the alerts of other stacks.
  const { channels } = replace ? await api.control.listAlertChannels({}) : { channels: [] }
  const stored = channels.find(each => nameOf(each).toLowerCase() === name.toLowerCase())?.spec
  const filters = {
    stacks: flags.stack ?? stored?.stacks ?? [],
    severity: flags.severity ?? stored?.severity ?? '',
    deploys: flags.deploys ?? stored?.deploys ?? false,
  }
  const spec = { annotations: { name }, type, url, signingSecret, allowHttp, ...filters }
  const created = await api.control.createAlertChannel({ spec, replace })
  context.stdout.write(`${name}\n`)
  if (created.signingSecret !== '')
    context.stderr.write(`Signing secret, which is shown only once: ${created.signingSecret}\n`)
  const owners = stack.length === 0 ? [] : await ownersOf(api)
  for (const pattern of stack)
    if (!owners.some(owner => matches(pattern, owner)))
      context.stderr.write(`Warning: no stack matches ${pattern} yet; see: skein stack ls\n`)
  context.stderr.write(`To check that it works, run: skein alert channel test ${name}\n`)
}

/** A service that is in no stack is matched by its own name. */
async function ownersOf(api: Api): Promise<readonly string[]> {
  return (await Promise.all([OBJECT_NAMES.stack(api), OBJECT_NAMES.service(api)])).flat()
}

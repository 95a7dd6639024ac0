import { Command, Option } from 'commander'
import type { GitLinkSpec, LinkGitResponse } from '../../../proto/index.ts'
import { settingsKeptFor } from '../../../services/git/link-change.ts'
import { setupSteps, shortCommit } from '../../../services/git/link-text.ts'
import { parseGitUrl } from '../../../services/git/url.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { unlessMissing, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { read } from '../../flags/values.ts'
import { readLink } from '../../git/api.ts'
import { type GitLinkFlags, givenSecrets, givenSettings } from '../../git/link-flags.ts'
import { waitForAttempt } from '../../git/wait.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { withFreshVersion } from '../each.ts'

const USAGE = 'skein git link STACK URL'

export function command(context: CommandContext): Command {
  return addCredentialOptions(addSettingOptions(addWaitOptions(new Command('link'))))
    .description(
      "Deploy a stack from a branch, now and after every push. On an existing link, only the given settings change, and an empty value ('') clears one",
    )
    .argument('<stack>', 'name of the stack, which need not exist yet')
    .argument('[url]', 'HTTPS or SSH URL of the repository, without a password')
    .action(async (stack: string, url: string | undefined, flags: GitLinkFlags) => {
      // A URL may contain a password, so these errors do not repeat the arguments.
      if (/[/:@]/.test(stack)) throw usage("the first argument must be the stack's name", USAGE)
      if (url !== undefined) read('URL', url.trim(), parseGitUrl)
      await link(context, await context.connect(), stack, url?.trim(), flags)
    })
}

function addSettingOptions(link: Command): Command {
  return link
    .option(
      '--role <role>',
      'role with which the stack is deployed (repeatable; default: a role for this stack alone)',
      collect,
    )
    .option('--branch <name>', "branch to deploy (default: the repository's default branch)")
    .option(
      '-f, --file <path>',
      'Compose file in the repository (repeatable; default: as for skein deploy)',
      collect,
    )
    .option('--profile <name>', 'Compose profile to enable (repeatable)', collect)
    .option('--every <duration>', 'how often to poll the repository (default: 30s)')
    .option(
      '--watch <path>',
      'deploy only commits that change this path or a Compose file (repeatable)',
      collect,
    )
    .addOption(
      new Option('--status <server>', 'report each outcome on its commit').choices([
        'github',
        'gitea',
        'gitlab',
        'none',
      ]),
    )
    .option('--api-url <url>', "root of the server's API, if it cannot be derived from the URL")
    .option('-e, --env <name=value>', 'store a variable of the stack (repeatable)', collect)
    .option('--env-file <path>', 'store the variables of an env file (repeatable)', collect)
    .option('--env-rm <name>', 'remove a stored variable (repeatable)', collect)
}

function addCredentialOptions(link: Command): Command {
  return link
    .option('--token-file <path>', 'file with an access token, or - for standard input')
    .option('--username <name>', 'user name, if the token requires a specific one')
    .option('--ssh-key-file <path>', 'file with a private SSH key (default: generate one)')
    .option(
      '--host-key <key>',
      "SSH server's key or SHA256:… fingerprint (repeatable; default: pin the keys it presents)",
      collect,
    )
    .option('--ca-file <path>', 'root certificates of the HTTPS server, in PEM format')
    .option('--age-key-file <path>', 'file with the age key that decrypts SOPS files')
    .option('--with-registry-auth', 'store all registry credentials saved by docker login')
    .option('--secret <name>', 'copy credentials and variables from this secret')
    .option('--webhook-secret-file <path>', "file with a webhook secret or GitLab's signing token")
    .option('--renew-webhook-secret', "replace the webhook's secret, and print the new one")
}

async function link(
  context: CommandContext,
  api: Api,
  stack: string,
  url: string | undefined,
  flags: GitLinkFlags,
): Promise<void> {
  const secrets = await givenSecrets(context, flags)
  const given = await givenSettings(context, flags)
  const response = await withFreshVersion(async () => {
    const stored = (await unlessMissing(readLink(api, stack)))?.link
    return api.control.linkGit({
      spec: { ...baseSettings(stack, url, stored?.spec), ...given },
      specVersion: stored?.meta?.specVersion ?? 0,
      secrets,
      removedVariables: flags.envRm ?? [],
      secret: flags.secret ?? '',
      renewWebhookSecret: flags.renewWebhookSecret === true,
    })
  })
  printSaved(context, stack, response)
  const saved = response.status?.link
  const isDeferred = saved?.paused && !saved.pin?.ignoresPause
  if (saved?.pin && !isDeferred) {
    const next = saved.paused
      ? 'The link stays paused.'
      : `To deploy the newest commit, run: skein git sync ${stack}`
    context.stdout.write(
      `Applying the change to commit ${shortCommit(saved.pin.commit)}. ${next}\n`,
    )
  }
  if (isDeferred)
    context.stdout.write(`The link is paused. To deploy, run: skein git resume ${stack}\n`)
  else if (response.generatedKey)
    context.stdout.write(`After adding the key, run: skein git sync ${stack}\n`)
  else if (saved && !flags.detach) await waitForAttempt(context, api, saved, flags)
}

function baseSettings(
  name: string,
  url: string | undefined,
  stored: GitLinkSpec | null | undefined,
): Partial<GitLinkSpec> {
  if (stored) return settingsKeptFor(url ?? stored.url, stored)
  if (url === undefined) throw usage(`stack ${name} has no link yet, so a URL is required`, USAGE)
  return { annotations: { name, labels: {} }, url }
}

function printSaved(context: CommandContext, stack: string, response: LinkGitResponse): void {
  const { url = '', branch = '' } = response.status?.link?.spec ?? {}
  for (const warning of response.warnings) context.stderr.write(`Warning: ${warning}\n`)
  context.stdout.write(`${stack} is linked to ${branch || 'the default branch'} of ${url}\n`)
  for (const [label, value] of setupSteps(response, 'https://MANAGER:2443'))
    context.stdout.write(`${label}: ${value}\n`)
}

// Converts the flags of `git link` to settings and credentials.
import type { GitLinkSpec, GitSecrets } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { parseDotEnv } from '../../services/compose/file/dotenv.ts'
import { decodeText } from '../../services/format/text-file.ts'
import { trimLines } from '../../services/git/keys.ts'
import type { WaitFlags } from '../commands/wait.ts'
import type { CommandContext } from '../context.ts'
import { usage } from '../failure.ts'
import { readTextFile } from '../flags/text-file.ts'
import { durationMs, envEntries, pairs } from '../flags/values.ts'
import { registryConfig } from '../registry-auth.ts'
import { SopsDecryptor } from '../stack/sops.ts'

export interface GitLinkFlags extends WaitFlags {
  readonly role?: readonly string[]
  readonly branch?: string
  readonly file?: readonly string[]
  readonly profile?: readonly string[]
  readonly every?: string
  readonly watch?: readonly string[]
  readonly status?: string
  readonly apiUrl?: string
  readonly secret?: string
  readonly tokenFile?: string
  readonly username?: string
  readonly sshKeyFile?: string
  readonly hostKey?: readonly string[]
  readonly caFile?: string
  readonly ageKeyFile?: string
  readonly withRegistryAuth?: boolean
  readonly env?: readonly string[]
  readonly envFile?: readonly string[]
  readonly envRm?: readonly string[]
  readonly webhookSecretFile?: string
  readonly renewWebhookSecret?: boolean
}

/** Returns only the settings that the flags give. An empty value clears a setting. */
export async function givenSettings(
  context: CommandContext,
  flags: GitLinkFlags,
): Promise<Partial<GitLinkSpec>> {
  const list = (values?: readonly string[]): readonly string[] | undefined =>
    values?.map(value => value.trim()).filter(Boolean)
  const settings = {
    roles: list(flags.role),
    branch: flags.branch?.trim(),
    files: list(flags.file),
    profiles: list(flags.profile),
    everyMs: durationMs('--every', flags.every),
    watch: list(flags.watch),
    status: flags.status === 'none' ? '' : flags.status,
    apiUrl: flags.apiUrl?.trim(),
    hostKeys: list(flags.hostKey),
    caPem: flags.caFile && (await fileText(context, '--ca-file', flags.caFile)),
  }
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined))
}

export async function givenSecrets(
  context: CommandContext,
  flags: GitLinkFlags,
): Promise<Partial<GitSecrets>> {
  const { tokenFile, sshKeyFile, ageKeyFile, caFile, webhookSecretFile, envFile = [] } = flags
  const paths = [tokenFile, sshKeyFile, ageKeyFile, caFile, webhookSecretFile, ...envFile]
  if (paths.filter(is => is === '-').length > 1)
    throw usage('standard input can supply only one of the files')
  return {
    token: await fileText(context, '--token-file', tokenFile),
    username: flags.username?.trim() ?? '',
    sshKey: await fileText(context, '--ssh-key-file', sshKeyFile),
    ageKey: await fileText(context, '--age-key-file', ageKeyFile),
    webhookSecret: await fileText(context, '--webhook-secret-file', webhookSecretFile),
    registryAuth: flags.withRegistryAuth ? await registryConfig(context) : '',
    variables: await variables(context, flags),
  }
}

async function fileText(
  context: CommandContext,
  flag: string,
  path: string | undefined,
): Promise<string> {
  if (path === undefined) return ''
  const text = await readTextFile(context, path)
  if (text === '') throw usage(`${flag}: ${path === '-' ? 'standard input' : path} is empty`)
  return trimLines(text)
}

/** Env files have the syntax of Compose's `.env`, and --env takes precedence over them. */
async function variables(
  context: CommandContext,
  { env = [], envFile = [] }: GitLinkFlags,
): Promise<Record<string, string>> {
  const sops = new SopsDecryptor(context)
  const loaded = new Map<string, string>()
  for (const path of envFile) {
    const stored = await context.readFile(path)
    const bytes = sops.decrypt(path, stored)
    const options = { earlier: loaded, quotesInput: bytes === stored }
    try {
      const { values, unset } = parseDotEnv(decodeText(bytes), context.env, options)
      for (const [name, value] of values) loaded.set(name, value)
      for (const name of unset)
        context.stderr.write(`Warning: ${path}: ${name} is not set, and is left empty\n`)
    } catch (error) {
      throw usage(`${path}: ${sops.conceal(messageOf(error))}`)
    }
  }
  const entries = envEntries(env, [], context.env)
  const unset = entries.find(entry => !entry.includes('='))
  if (unset !== undefined) throw usage(`--env: ${unset} has no value, and is not set in this shell`)
  return { ...Object.fromEntries(loaded), ...pairs('--env', entries) }
}

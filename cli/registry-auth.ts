import { StatusError, messageOf } from '../runtime/errors.ts'
import { registryHost } from '../services/spec/image.ts'
import type { CommandContext } from './context.ts'
import { Failure } from './failure.ts'
import type { Credentials } from '../services/docker/images/registry-client.ts'

// Reads the credentials stored by `docker login` so that Docker Engine can use them to pull images.
// The behavior matches cli/config/configfile in docker/cli.

/** The key under which Docker Hub credentials are stored. */
const HUB = 'https://index.docker.io/v1/'
const HUB_NAMES = ['docker.io', 'index.docker.io', 'registry-1.docker.io']
/** The user name that a credential helper returns when the secret is an identity token. */
const TOKEN_USER = '<token>'

interface StoredCredentials extends Credentials {
  readonly auth?: string
}

interface DockerConfig {
  readonly auths?: Readonly<Record<string, StoredCredentials>>
  readonly credHelpers?: Readonly<Record<string, string>>
  readonly credsStore?: string
}

/** Returns the key under which the credentials for an image's registry are stored. */
export function registryOf(image: string): string {
  return registryHost(image) || HUB
}

/**
 * Builds the X-Registry-Auth value for an image from Docker's config file or the credential helper
 * configured there. If there are no credentials, prints a warning and returns an empty string, and
 * the nodes pull anonymously.
 * @throws Failure if the file or the helper's output cannot be parsed
 */
export async function registryAuth(context: CommandContext, image: string): Promise<string> {
  const registry = registryOf(image)
  const credentials = await storedCredentials(context, image)
  if (credentials !== undefined)
    return paddedBase64Url(JSON.stringify({ ...credentials, serveraddress: registry }))
  const file = configFile(context.env)
  context.stderr.write(
    `Warning: no credentials for ${plainName(registry)} in ${file}; nodes will pull ${image} without authentication\n`,
  )
  return ''
}

/**
 * Returns the credentials that `docker login` stored for an image's registry.
 * @throws Failure under the same conditions as registryAuth()
 */
export async function storedCredentials(
  context: CommandContext,
  image: string,
): Promise<Credentials | undefined> {
  const config = await readConfig(context, configFile(context.env))
  return credentialsFor(context, config, registryOf(image))
}

/**
 * Returns a config.json with all credentials that `docker login` stored, which needs no helper.
 * @throws Failure if there are none, and under the same conditions as registryAuth()
 */
export async function registryConfig(context: CommandContext): Promise<string> {
  const file = configFile(context.env)
  const config = await readConfig(context, file)
  const auths: Record<string, StoredCredentials> = {}
  for (const registry of Object.keys({ ...config.auths, ...config.credHelpers })) {
    const found = await credentialsFor(context, config, registry)
    if (found === undefined) continue
    const auth = Buffer.from(`${found.username}:${found.password}`).toString('base64')
    auths[registry] = found.identitytoken ? found : { auth }
  }
  const names = Object.keys(auths).map(plainName)
  if (names.length === 0)
    throw new Failure(`there are no registry credentials in ${file}`, { next: ['docker login'] })
  context.stderr.write(`Using the registry credentials for ${names.join(', ')}\n`)
  return JSON.stringify({ auths })
}

async function credentialsFor(
  context: CommandContext,
  config: DockerConfig,
  registry: string,
): Promise<Credentials | undefined> {
  const helper = config.credHelpers?.[plainName(registry)] ?? config.credHelpers?.[registry]
  const stored =
    helper !== undefined || config.credsStore
      ? await queryHelper(context, helper ?? config.credsStore ?? '', registry)
      : find(config.auths ?? {}, registry)
  return stored && readStored(stored, registry)
}

/**
 * Encodes as base64url with padding, because Docker Engine silently ignores unpadded credentials.
 */
function paddedBase64Url(text: string): string {
  return Buffer.from(text).toString('base64').replaceAll('+', '-').replaceAll('/', '_')
}

function configFile(env: CommandContext['env']): string {
  const home = env[process.platform === 'win32' ? 'USERPROFILE' : 'HOME']
  const directory = env['DOCKER_CONFIG'] || `${home ?? ''}/.docker`
  return `${directory}/config.json`
}

async function readConfig(context: CommandContext, file: string): Promise<DockerConfig> {
  let text: string
  try {
    text = Buffer.from(await context.readFile(file)).toString('utf8')
  } catch {
    return {}
  }
  try {
    return JSON.parse(text) as DockerConfig
  } catch (error) {
    throw new Failure(`failed to parse ${file}: ${messageOf(error)}`)
  }
}

/**
 * Strips the scheme and path: `https://index.docker.io/v1/` becomes `index.docker.io`, and
 * `r.example:5000` is unchanged.
 */
function plainName(registry: string): string {
  return registry.replace(/^https?:\/\//, '').split('/')[0] ?? registry
}

function find(
  auths: Readonly<Record<string, StoredCredentials>>,
  registry: string,
): StoredCredentials | undefined {
  const wanted = plainName(registry)
  const names = registry === HUB ? [wanted, ...HUB_NAMES] : [wanted]
  const entry = Object.entries(auths).find(([key]) => names.includes(plainName(key)))
  return entry?.[1]
}

function readStored(stored: StoredCredentials, registry: string): Credentials | undefined {
  if (stored.identitytoken) return { identitytoken: stored.identitytoken }
  if (stored.username) return { username: stored.username, password: stored.password ?? '' }
  if (!stored.auth) return undefined
  const text = Buffer.from(stored.auth, 'base64').toString('utf8')
  const at = text.indexOf(':')
  if (at < 1)
    throw new Failure(
      `the stored credentials for ${plainName(registry)} are malformed; run docker login again`,
    )
  // Docker pads some passwords with NUL bytes.
  return { username: text.slice(0, at), password: text.slice(at + 1).replace(/\0+$/, '') }
}

/**
 * Queries a Docker credential helper, which reads the registry name from stdin and writes JSON to
 * stdout.
 */
async function queryHelper(
  context: CommandContext,
  helper: string,
  registry: string,
): Promise<StoredCredentials | undefined> {
  const program = `docker-credential-${helper}`
  let output: string
  try {
    output = await context.runProgram(program, ['get'], registry)
  } catch (error) {
    if (error instanceof StatusError && error.code === 'NotFound')
      throw new Failure(
        `the Docker configuration requires the credential helper ${program}, which is not installed`,
      )
    if (/credentials not found/i.test(messageOf(error))) return undefined
    throw new Failure(`${program}: ${messageOf(error)}`)
  }
  let parsed: { readonly Username?: unknown; readonly Secret?: unknown }
  try {
    parsed = JSON.parse(output) as typeof parsed
  } catch {
    throw new Failure(`credential helper ${program} returned invalid JSON`)
  }
  const { Username: username, Secret: secret } = parsed
  if (typeof username !== 'string' || typeof secret !== 'string' || secret === '') return undefined
  return username === TOKEN_USER ? { identitytoken: secret } : { username, password: secret }
}

// Reads and combines the credentials and variables of a Git link.
import { make } from '../../proto/codec.ts'
import { type GitSecrets, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { parseDotEnv } from '../compose/file/dotenv.ts'
import { ParseError } from '../format/parse-error.ts'
import { decodeText } from '../format/text-file.ts'

/** The variables of a secret that are credentials. A Compose file never sees them. */
const CREDENTIALS = {
  GIT_TOKEN: 'token',
  GIT_USERNAME: 'username',
  GIT_SSH_KEY: 'sshKey',
  SOPS_AGE_KEY: 'ageKey',
  DOCKER_AUTH_CONFIG: 'registryAuth',
} as const

const CHARACTERS_MAX = 128 * 1024

export const NO_GIT_SECRETS: GitSecrets = make(v1.GitSecrets, {})

/**
 * Reads a secret that is a token, a private key, or an env file.
 * @throws StatusError InvalidArgument
 */
export function gitSecretsIn(name: string, data: Uint8Array): GitSecrets {
  try {
    return parseSecrets(decodeText(data).trim())
  } catch (error) {
    const place = error instanceof ParseError ? ` (line ${error.line})` : ''
    throw invalid(`secret ${name} is not a token, a private key or a valid env file${place}`)
  }
}

function parseSecrets(text: string): GitSecrets {
  if (text.startsWith('-----BEGIN')) return { ...NO_GIT_SECRETS, sshKey: text }
  if (/^[^\s=]+=*$/.test(text)) return { ...NO_GIT_SECRETS, token: text }
  const variables = new Map(parseDotEnv(text, {}).values)
  const credentials = Object.entries(CREDENTIALS).map(([variable, field]) => {
    const value = variables.get(variable) ?? ''
    variables.delete(variable)
    return [field, value] as const
  })
  const found = { ...Object.fromEntries(credentials), variables: Object.fromEntries(variables) }
  return { ...NO_GIT_SECRETS, ...found }
}

/**
 * Applies the values that are not empty.
 * @throws StatusError InvalidArgument
 */
export function mergeGitSecrets(stored: GitSecrets, given: GitSecrets): GitSecrets {
  const credentials = Object.values(CREDENTIALS).map(
    field => [field, given[field].replaceAll('\r', '').trim() || stored[field]] as const,
  )
  const variables = { ...stored.variables, ...given.variables }
  const merged = { ...stored, ...Object.fromEntries(credentials), variables }
  if (/[^!-~]/.test(merged.token))
    throw invalid('the token must be one word of ASCII characters; check the file that contains it')
  if (/[\p{Cc}:]/u.test(merged.username)) throw invalid('the user name is not valid')
  for (const name of Object.keys(given.variables)) checkVariable(name)
  if (JSON.stringify(merged).length > CHARACTERS_MAX)
    throw invalid('the credentials and variables of a link are limited to 128 KiB')
  return merged
}

function checkVariable(name: string): void {
  if (!/^[\p{L}\p{N}_.[\]-]{1,200}$/u.test(name)) throw invalid('a variable has an invalid name')
  if (name === 'SKEIN_COMMIT') throw invalid('SKEIN_COMMIT is set by each deploy')
  if (Object.hasOwn(CREDENTIALS, name))
    throw invalid(
      `${name} is a credential, and the repository could read a variable; use --token-file, --username, --ssh-key-file, --age-key-file or --with-registry-auth`,
    )
}

function invalid(problem: string): StatusError {
  return new StatusError('InvalidArgument', problem)
}

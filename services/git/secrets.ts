// Reads and combines the credentials and variables of a Git link.
import { make } from '../../proto/codec.ts'
import { type GitSecrets, v1 } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError } from '../../runtime/errors.ts'
import { parseDotEnv } from '../compose/file/dotenv.ts'
import { fileEncryptionOf } from '../format/ciphertext.ts'
import { ParseError } from '../format/parse-error.ts'
import { decodeText } from '../format/text-file.ts'
import { ageKeysIn, nonTokenKind, sshKeyIn, trimLines } from './keys.ts'

/** The variables of a secret that are credentials. A Compose file never sees them. */
const CREDENTIALS = {
  GIT_TOKEN: 'token',
  GIT_USERNAME: 'username',
  GIT_SSH_KEY: 'sshKey',
  SOPS_AGE_KEY: 'ageKey',
  DOCKER_AUTH_CONFIG: 'registryAuth',
} as const

/** One word that is not an assignment. Bitbucket's long tokens end with `=` and a checksum. */
const TOKEN = /^(?![A-Z]+_[A-Z_]+=)[^\s=]+=*$|^[^\s=]{100,}=\w+$/
const CHARACTERS_MAX = 128 * 1024

export const NO_GIT_SECRETS: GitSecrets = make(v1.GitSecrets, {})

/**
 * Reads a secret that is a token, an SSH or age key, or an env file.
 * @throws StatusError InvalidArgument
 */
export function gitSecretsIn(name: string, data: Uint8Array): GitSecrets {
  // An application may decrypt a variable itself, so each deploy checks the values that it uses.
  const tool = fileEncryptionOf(data)
  if (tool !== undefined)
    throw invalid(`secret ${name} is encrypted with ${tool}; create it from the decrypted content`)
  let place = ''
  try {
    const found = parseSecrets(decodeText(data).trim())
    if (!equal(found, NO_GIT_SECRETS)) return found
  } catch (error) {
    if (error instanceof ParseError) place = ` (line ${error.line})`
  }
  throw invalid(`secret ${name} is not a token, an SSH or age key, or a valid env file${place}`)
}

function parseSecrets(text: string): GitSecrets {
  const lines = trimLines(text).split('\n')
  const content = lines.filter(line => lines.length === 1 || !line.startsWith('#'))
  const [first = ''] = content
  if (first.startsWith('-----BEGIN')) return { ...NO_GIT_SECRETS, sshKey: sshKeyIn(text) }
  if (content.every(line => ageKeysIn(line) === line))
    return { ...NO_GIT_SECRETS, ageKey: content.join('\n') }
  if (content.length === 1 && TOKEN.test(first)) return { ...NO_GIT_SECRETS, token: first }
  const variables = new Map(parseDotEnv(text, rejectKey).values)
  const credentials = Object.entries(CREDENTIALS).map(([variable, field]) => {
    const value = variables.get(variable) ?? ''
    variables.delete(variable)
    return [field, value] as const
  })
  const found = { ...Object.fromEntries(credentials), variables: Object.fromEntries(variables) }
  return { ...NO_GIT_SECRETS, ...found }
}

/** A name without a value is skipped, but a line of a key must not be taken for such a name. */
function rejectKey(name: string): undefined {
  if (!/^[A-Z_]+$/.test(name) && nonTokenKind(name) !== undefined) throw invalid('a line is a key')
}

/**
 * Applies the values that are not empty.
 * @throws StatusError InvalidArgument
 */
export function mergeGitSecrets(stored: GitSecrets, given: GitSecrets): GitSecrets {
  const checked = checkedCredentials(given)
  const credentials = Object.values(CREDENTIALS).map(
    field => [field, checked[field].replaceAll('\r', '').trim() || stored[field]] as const,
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

function checkedCredentials(given: GitSecrets): GitSecrets {
  for (const [what, value] of Object.entries({ token: given.token, 'user name': given.username })) {
    const kind = nonTokenKind(value.trim())
    if (kind !== undefined)
      throw invalid(
        `the ${what} is ${kind}, and must not be sent to the Git server; pass an access token with --token-file, and keys with --ssh-key-file or --age-key-file`,
      )
  }
  const ageKey = ageKeysIn(given.ageKey)
  if (ageKey === '' && given.ageKey.trim() !== '')
    throw invalid('the age key must be an unencrypted private key (AGE-SECRET-KEY-…)')
  // ssh-keygen checks the SSH key later.
  return { ...given, ageKey, sshKey: sshKeyIn(given.sshKey) || given.sshKey }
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

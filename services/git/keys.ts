// Distinguishes keys from tokens, and reads key files as editors and terminals leave them.
import type { GitSecrets, LinkGitRequest } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { encryptionOf } from '../format/ciphertext.ts'

const AGE_KEY = /AGE-(?:SECRET-KEY|PLUGIN)-[A-Z\d-]+/g
const PEM_KEY = /^-----BEGIN [A-Z ]*PRIVATE KEY-----$[^]*/m

/** A token can be any password, so only content with a known format can be excluded. */
const NON_TOKENS: readonly (readonly [RegExp, string])[] = [
  [/AGE-(?:SECRET-KEY|PLUGIN)-|^age1[a-z\d]{58}/i, 'an age key'],
  [/---- ?BEGIN|PuTTY-User-Key-File|^openssh-key-v1/, 'a key or certificate'],
  // The base64 of a private key in DER format: RSA, Ed25519 or ECDSA.
  [/^(?:MII...IBA|MC4CAQ|MH.CAQ|MI[GH].AgE)[\w+/]{50}/, 'a private key'],
  [/^.GITCRYPTKEY/, 'a git-crypt key'],
  [/DOTENV_PRIVATE_KEY|^dotenv:\/\//, 'a dotenv key'],
  [/^(?:SKN|SWM)[A-Z]{3}-/, 'a key or token of a cluster'],
  [/^whsec_/, 'a webhook secret'],
  [/^\{.*"(?:kty|auths)"/s, 'a JSON key file'],
]

/** Describes a value that must not be sent to a server as a token, even if it is in base64. */
export function nonTokenKind(value: string): string | undefined {
  const forms = [value, Buffer.from(value, 'base64').toString('latin1')]
  const [, kind] = NON_TOKENS.find(([pattern]) => forms.some(form => pattern.test(form))) ?? []
  const tool = encryptionOf(Buffer.from(value))
  return tool === undefined ? kind : `encrypted with ${tool}`
}

/** Returns what may be sent to the Git server. A key that is stored as the token is withheld. */
export function loginOf(secrets: GitSecrets | null): Pick<GitSecrets, 'token' | 'username'> {
  const sendable = (value = ''): string => (nonTokenKind(value) === undefined ? value : '')
  return { token: sendable(secrets?.token), username: sendable(secrets?.username) }
}

/** Removes indentation, trailing spaces and empty lines, which OpenSSH and age reject. */
export function trimLines(text: string): string {
  return text
    .split(/[\r\n]/)
    .flatMap(line => line.trim() || [])
    .join('\n')
}

/** Returns a private key in OpenSSH or PEM format without the text before it, or ''. */
export function sshKeyIn(text: string): string {
  const [key = ''] = PEM_KEY.exec(trimLines(text)) ?? []
  // An empty line must follow the headers of a PEM key.
  return key.replace(/^DEK-Info:.*/m, '$&\n')
}

/** Returns one key per line, even if a text field has joined the lines of the file. */
export function ageKeysIn(text: string): string {
  const lines = trimLines(text)
  const active = lines.includes('\n') ? lines.replaceAll(/^#.*/gm, '') : lines
  return active.match(AGE_KEY)?.join('\n') ?? ''
}

/**
 * Returns the webhook secret that the user has supplied, or ''.
 * @throws StatusError InvalidArgument
 */
export function givenWebhookSecret({ secrets, renewWebhookSecret }: LinkGitRequest): string {
  const secret = secrets?.webhookSecret.trim() ?? ''
  if (secret === '') return ''
  if (renewWebhookSecret)
    throw new StatusError('InvalidArgument', 'either supply a webhook secret or renew it, not both')
  if (/^(?:whsec_[\w+/]{22,200}={0,2}|(?!whsec_)[!-~]{16,200})$/.test(secret)) return secret
  throw new StatusError(
    'InvalidArgument',
    'the webhook secret must be a complete signing token, or one word of 16 to 200 ASCII characters',
  )
}

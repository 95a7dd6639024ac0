// The form that describes a backup location and the secret that opens it.
import { StatusError } from '../../../runtime/errors.ts'
import { environmentOf } from '../../../services/backup/repository.ts'
import { commandLine } from '../../model/command-line.ts'

/** The value of `secret` that creates a secret. It is not a valid secret name. */
export const NEW_SECRET = '(new)'
const PASSWORD_BYTES = 18

export interface RepositoryForm {
  readonly kind: 'directory' | 's3' | 'other'
  readonly directory: string
  /** The bucket and an optional path. */
  readonly bucket: string
  /** Empty for Amazon S3. */
  readonly endpoint: string
  readonly url: string
  /** The name of an existing secret, NEW_SECRET, or empty for the default password. */
  readonly secret: string
  readonly password: string
  readonly accessKey: string
  readonly secretKey: string
  /** Further environment variables for restic, as `NAME=value` lines. */
  readonly variables: string
  readonly isSaved: boolean
}

export function newRepositoryForm(): RepositoryForm {
  const random = crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES))
  const password = [...random].map(byte => byte.toString(16).padStart(2, '0')).join('')
  const location = { directory: '', bucket: '', endpoint: '', url: '' }
  const credentials = { password, accessKey: '', secretKey: '', variables: '' }
  return { kind: 'directory', ...location, secret: NEW_SECRET, ...credentials, isSaved: false }
}

/** Returns the location in the form that `--to` accepts, or an empty string if there is none. */
export function locationText({ kind, directory, bucket, endpoint, url }: RepositoryForm): string {
  if (kind !== 's3') return (kind === 'directory' ? directory : url).trim()
  const path = bucket
    .trim()
    .replace(/^s3:\/\//, '')
    .replace(/^\/+/, '')
  const host = endpoint.trim().replace(/\/+$/, '')
  if (path === '') return ''
  if (host === '') return `s3://${path}`
  return `s3:${/^https?:\/\//.test(host) ? host : `https://${host}`}/${path}`
}

/**
 * Returns the content of the new secret.
 * @throws StatusError InvalidArgument if one of the additional variables is malformed
 */
export function credentialsFile(form: RepositoryForm): string {
  const keys = {
    AWS_ACCESS_KEY_ID: form.accessKey.trim(),
    AWS_SECRET_ACCESS_KEY: form.secretKey.trim(),
  }
  const variables = {
    ...(form.kind === 's3' && keys),
    ...(form.kind === 'other' && parseVariables(form.variables)),
    RESTIC_PASSWORD: form.password,
  }
  // The quotes preserve leading and trailing spaces and quotes in a value.
  return Object.entries(variables)
    .flatMap(([name, value]) => (value === '' ? [] : [`${name}='${value}'\n`]))
    .join('')
}

/** Parses `NAME=value` lines. @throws StatusError InvalidArgument if a line has another form */
function parseVariables(text: string): Readonly<Record<string, string>> {
  const parse = (lines: string) => environmentOf(new TextEncoder().encode(lines))
  const invalid = text
    .split(/\r?\n/)
    .findIndex(line => !/^\s*(#|$)/.test(line) && Object.keys(parse(line)).length === 0)
  if (invalid >= 0)
    throw new StatusError(
      'InvalidArgument',
      `line ${invalid + 1} of the credentials must have the form NAME=value`,
    )
  const variables = parse(text)
  if ('RESTIC_PASSWORD' in variables)
    throw new StatusError(
      'InvalidArgument',
      'enter RESTIC_PASSWORD in the "Backup password" field, and remove it from the credentials',
    )
  return variables
}

/** Returns the name of the secret that opens the repository. */
export function secretNameOf({ secret }: RepositoryForm, newName: string): string {
  return secret === NEW_SECRET ? newName : secret
}

/** Prefixes a command with the command that creates the form's new secret, if it has one. */
export function withSecretCommand(
  { secret }: RepositoryForm,
  newName: string,
  command: string,
): string {
  if (secret !== NEW_SECRET) return command
  return `${commandLine('skein secret create', {}, newName, `${newName}.env`)} && ${command}`
}

import { Download } from 'lucide-preact'
import { useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { bytes, control } from '../../live/call.ts'
import { named } from '../../live/store.ts'
import { Button } from '../../parts/button.tsx'
import { saveFile } from '../../parts/save-file.ts'
import {
  CheckInput,
  type Draft,
  LinesInput,
  SelectInput,
  TextInput,
  useDraft,
} from '../../parts/inputs.tsx'
import { showToast } from '../../parts/toast.tsx'
import {
  credentialsFile,
  locationText,
  NEW_SECRET,
  newRepositoryForm,
  type RepositoryForm,
  secretNameOf,
  withSecretCommand,
} from './repository-form.ts'

interface RepositoryDraft extends Draft<RepositoryForm> {
  /** The name of the secret that the form creates. */
  readonly secretName: string
  readonly destination: { readonly repository: string; readonly secret: string }
  /** Prefixes a command with the one that creates the secret. */
  readonly command: (line: string) => string
  /** Creates the secret, and then sends the request that uses it. */
  readonly save: <T>(request: () => Promise<T>) => Promise<T>
}

const KINDS = [
  ['directory', 'Directory or network share'],
  ['s3', 'S3 bucket'],
  ['other', 'Other (SFTP, REST server, B2, Azure, Google Cloud, Swift, rclone)'],
] as const

export const secretOptions = (): readonly (readonly [string, string])[] =>
  named('secret').map(secret => [nameOf(secret), `Secret ${nameOf(secret)}`])

/**
 * Like useDraft(), but a reset also generates a new password.
 * @param isUsed false while another destination is selected, in which case no secret is created
 */
export function useRepositoryDraft(secretBase: string, isUsed = true): RepositoryDraft {
  const [initial, setInitial] = useState(newRepositoryForm)
  const draft = useDraft(initial)
  const reset = (): void => {
    draft.reset()
    setInitial(newRepositoryForm())
  }
  const { form } = draft
  const secretName = isUsed ? freeSecretName(secretBase) : ''
  return {
    ...draft,
    reset,
    secretName,
    destination: { repository: locationText(form), secret: secretNameOf(form, secretName) },
    command: line => (isUsed ? withSecretCommand(form, secretName, line) : line),
    save: request => (isUsed ? withSecret(form, secretName, request) : request()),
  }
}

/** Returns `base`, with a number appended if a secret with that name exists. */
function freeSecretName(base: string): string {
  const taken = new Set(named('secret').map(nameOf))
  let name = base
  for (let number = 2; taken.has(name); number++) name = `${base}-${number}`
  return name
}

/** Creates the form's new secret, if it has one, and removes it again if `use` is rejected. */
async function withSecret<T>(
  form: RepositoryForm,
  name: string,
  use: () => Promise<T>,
): Promise<T> {
  if (form.secret !== NEW_SECRET) return use()
  const spec = { annotations: { name }, data: bytes(credentialsFile(form)) }
  const { secret } = await control.createSecret({ spec })
  try {
    return await use()
  } catch (error) {
    // If the request took effect after all, the managers reject the removal.
    await control.removeSecret({ id: secret?.id ?? name }).catch(() => undefined)
    throw error
  }
}

/** The inputs for a backup location and its credentials. */
export function RepositoryInputs(props: RepositoryDraft & { readonly needsPassword?: boolean }) {
  const { form, fields, secretName, needsPassword } = props
  const none =
    needsPassword || form.kind !== 'directory'
      ? []
      : [['', 'None (anyone with access can read the backups)'] as const]
  return (
    <>
      <SelectInput label="Storage type" options={KINDS} {...fields.kind} />
      <Location {...props} />
      <SelectInput
        label="Password and credentials"
        hint={form.secret === NEW_SECRET ? `They are stored as the secret ${secretName}.` : ''}
        options={[[NEW_SECRET, 'Create a secret'], ...secretOptions(), ...none]}
        {...fields.secret}
      />
      {form.secret === NEW_SECRET && <Credentials {...props} />}
    </>
  )
}

function Location({ form, fields }: RepositoryDraft) {
  if (form.kind === 'directory')
    return (
      <TextInput
        label="Directory"
        required
        placeholder="/mnt/backups"
        hint="An absolute path on the nodes. Unless it is a network share, the backups are lost with the node."
        {...fields.directory}
      />
    )
  if (form.kind === 'other')
    return (
      <TextInput
        label="Repository URL"
        required
        placeholder="sftp:backup@host:/srv/backups"
        hint="In restic’s syntax."
        {...fields.url}
      />
    )
  return (
    <div class="input-pair">
      <TextInput label="Bucket and path" required placeholder="backups/skein" {...fields.bucket} />
      <TextInput
        label="Endpoint"
        placeholder="https://minio:9000"
        hint="Leave empty for Amazon S3."
        {...fields.endpoint}
      />
    </div>
  )
}

function Credentials({ form, fields, secretName }: RepositoryDraft) {
  return (
    <>
      {form.kind === 's3' && (
        <div class="input-pair">
          <TextInput label="Access key ID" {...fields.accessKey} />
          <TextInput label="Secret access key" isSecret {...fields.secretKey} />
        </div>
      )}
      {form.kind === 'other' && (
        <LinesInput
          label="Credentials"
          placeholder="B2_ACCOUNT_ID=…"
          hint="Environment variables for restic, one NAME=value per line."
          {...fields.variables}
        />
      )}
      <TextInput
        label="Backup password"
        required
        hint="Randomly generated. If the location already contains backups, enter their password."
        value={form.password}
        change={password => {
          fields.password.change(password)
          fields.isSaved.change(false)
        }}
      />
      <div class="callout">
        <p>
          <strong>The backups cannot be read without this password.</strong> The cluster never shows
          it again, so store a copy outside the cluster.
        </p>
        <Button icon={Download} onClick={() => download(form, secretName)}>
          Download credentials
        </Button>
        <CheckInput label="I have saved the password" required {...fields.isSaved} />
      </div>
    </>
  )
}

/** Saves the file that `skein secret create` and `skein cluster restore --secret-file` accept. */
function download(form: RepositoryForm, secretName: string): void {
  try {
    const text = `# Backups in ${locationText(form)}\n${credentialsFile(form)}`
    saveFile(`${secretName}.env`, new Blob([text], { type: 'application/octet-stream' }))
  } catch (error) {
    showToast(`Failed to download the credentials: ${messageOf(error)}`)
  }
}

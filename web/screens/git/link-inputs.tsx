import type { GitLinkStatus } from '../../../proto/index.ts'
import { may } from '../../live/permissions.ts'
import { CheckInput, type Draft, LinesInput, SelectInput, TextInput } from '../../parts/inputs.tsx'
import { Choices } from '../access/fields.tsx'
import type { GitLinkForm } from './link-form.ts'
import './git.css'

const SERVERS = [
  ['', 'Do not report'],
  ['github', 'GitHub'],
  ['gitea', 'Gitea'],
  ['gitlab', 'GitLab'],
] as const

interface LinkInputsProps extends Omit<Draft<GitLinkForm>, 'reset'> {
  /** The link that is edited. */
  readonly status: GitLinkStatus | undefined
}

export function LinkInputs({ form, fields, status }: LinkInputsProps) {
  const stored = status?.variables ?? []
  return (
    <>
      {!status && (
        <TextInput
          label="Stack name"
          hint="If the stack exists, services that are not in the repository are removed."
          required
          {...fields.stack}
        />
      )}
      {may('cluster') && <RepositoryInputs form={form} fields={fields} status={status} />}
      <div class="input-pair">
        <TextInput label="Branch" placeholder="The default branch" {...fields.branch} />
        <TextInput label="Compose files" placeholder="compose.yml" {...fields.files} />
      </div>
      <div class="input-pair">
        <TextInput
          label="Roles"
          hint="They limit what the repository can deploy, and need view and deploy on the stack."
          placeholder="A role for this stack alone"
          {...fields.roles}
        />
        {may('cluster') && (
          <SelectInput label="Commit status" options={SERVERS} {...fields.status} />
        )}
      </div>
      <LinesInput
        label="Variables"
        placeholder="NAME=value"
        hint="As in a .env file. They are added to the link’s stored variables."
        {...fields.variables}
      />
      {stored.length > 0 && (
        <Choices
          legend="Variables to remove"
          options={stored.map(name => [name, ''])}
          {...fields.removedVariables}
        />
      )}
      <MoreInputs form={form} fields={fields} status={status} />
    </>
  )
}

function RepositoryInputs({ form, fields, status }: LinkInputsProps) {
  const kept = status?.credentials.includes('token') ? ' If empty, the stored token is kept.' : ''
  return (
    <>
      <TextInput
        label="Repository URL"
        hint={
          status
            ? 'Changing the URL discards the stored token and deploy key.'
            : 'HTTPS, or SSH as in git@example.com:acme/shop.git, for which a deploy key is generated.'
        }
        required
        {...fields.url}
      />
      {(!isSsh(form) || form.status !== '') && (
        <TextInput
          label="Access token"
          hint={`For a private repository over HTTPS, and for the commit status.${kept}`}
          isSecret
          {...fields.token}
        />
      )}
    </>
  )
}

function MoreInputs({ form, fields, status }: LinkInputsProps) {
  return (
    <details class="git-settings">
      <summary>More settings</summary>
      <div class="input-pair">
        <TextInput label="Poll every" placeholder="30s" {...fields.every} />
        <TextInput label="Profiles" {...fields.profiles} />
      </div>
      <TextInput
        label="Watched paths"
        hint="Separated by commas. If set, a commit must change one of them or a Compose file."
        {...fields.watch}
      />
      {may('cluster') && (
        <>
          {isSsh(form) ? (
            <TextInput
              label="Host keys"
              hint="Keys or SHA256:… fingerprints. If empty, the server’s current keys are pinned."
              acceptsLines
              {...fields.hostKeys}
            />
          ) : (
            <TextInput label="User name" hint="If the token requires one." {...fields.username} />
          )}
          <LinesInput label="CA certificates" hint="For a private CA, in PEM." {...fields.caPem} />
          <TextInput label="API URL" hint="If it differs from the usual one." {...fields.apiUrl} />
          <TextInput
            label="Age key"
            hint="Decrypts SOPS files."
            isSecret
            acceptsLines
            {...fields.ageKey}
          />
          <TextInput
            label="Signing token"
            hint="From GitLab’s webhook, if it generated one."
            isSecret
            {...fields.webhookSecret}
          />
          {status && (
            <CheckInput label="Replace the webhook secret" {...fields.renewWebhookSecret} />
          )}
        </>
      )}
    </details>
  )
}

function isSsh({ url }: GitLinkForm): boolean {
  return /^\s*(ssh:|[^/]+@)/i.test(url)
}

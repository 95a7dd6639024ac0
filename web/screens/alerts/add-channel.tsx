import { Plus } from 'lucide-preact'
import { useState } from 'preact/hooks'
import {
  CHANNEL_TYPES,
  type ChannelType,
  URL_EXAMPLES,
} from '../../../services/alerts/destination.ts'
import { control } from '../../live/call.ts'
import { commandLine } from '../../model/command-line.ts'
import { listOf, repeatedFlag } from '../../model/roles.ts'
import { Action } from '../../parts/action.tsx'
import { CheckInput, SelectInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { SecretDialog } from '../../parts/secret-dialog.tsx'

const EMPTY_FORM = {
  name: '',
  type: 'ntfy' as ChannelType,
  url: '',
  stacks: '',
  isCriticalOnly: false,
  deploys: false,
  allowHttp: false,
}

export function AddChannel() {
  const { form, fields } = useDraft(EMPTY_FORM)
  const [secret, setSecret] = useState('')
  const { type, allowHttp } = form
  const name = form.name.trim()
  const hasMessages = type !== 'heartbeat'
  const stacks = hasMessages ? listOf(form.stacks) : []
  const severity = hasMessages && form.isCriticalOnly ? 'critical' : ''
  const deploys = hasMessages && form.deploys
  const flags = {
    '--type': type,
    '--url-stdin': true,
    '--severity': severity,
    '--deploys': deploys,
    '--allow-http': allowHttp,
  }
  const command = commandLine('skein alert channel create', flags, name || 'NAME')
  const create = async (): Promise<string> => {
    const destination = { type, url: form.url.trim(), allowHttp }
    const spec = { annotations: { name }, ...destination, stacks, severity, deploys }
    setSecret((await control.createAlertChannel({ spec })).signingSecret)
    return `${name}: created`
  }
  return (
    <>
      <Action
        label="Add channel"
        verb="Add"
        title="Add a channel"
        icon={Plus}
        isPrimary
        command={command + repeatedFlag('--stack', stacks)}
        run={create}
      >
        <TextInput label="Name" required {...fields.name} />
        <SelectInput
          label="Type"
          options={CHANNEL_TYPES.map(each => [each, each])}
          {...fields.type}
        />
        <TextInput
          label="URL"
          hint={`For example, ${URL_EXAMPLES[type]}. It is never shown again.`}
          required
          isSecret
          {...fields.url}
        />
        {hasMessages && (
          <>
            <TextInput
              label="Stacks"
              hint="Names or patterns, such as shop*. If empty, the whole cluster."
              {...fields.stacks}
            />
            <CheckInput label="Only critical problems" {...fields.isCriticalOnly} />
            <CheckInput label="Completed deploys too" {...fields.deploys} />
          </>
        )}
        <CheckInput label="Allow a connection without TLS" {...fields.allowHttp} />
      </Action>
      <SecretDialog title="Signing secret" noun="secret" value={secret} change={setSecret} />
    </>
  )
}

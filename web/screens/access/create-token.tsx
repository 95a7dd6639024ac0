import { KeyRound } from 'lucide-preact'
import { useState } from 'preact/hooks'
import { CredentialKind } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { access } from '../../live/call.ts'
import { listOf, repeatedFlag } from '../../model/roles.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { HOUR_MS } from '../../parts/period.tsx'
import { SecretDialog } from '../../parts/secret-dialog.tsx'
import { TextField } from '../../parts/text-field.tsx'
import { RoleChoice, type RoleDialogProps } from './fields.tsx'

const MAX_DAYS = 3_650

/** If `roles` is omitted, the token belongs to the current user. */
export function CreateToken({
  roles,
  done,
  isPrimary = false,
}: Partial<RoleDialogProps> & Pick<RoleDialogProps, 'done'> & { readonly isPrimary?: boolean }) {
  const [text, setText] = useDialogState('')
  const [chosen, setChosen] = useDialogState<readonly string[]>(roles ? ['deployer'] : [])
  const [days, setDays] = useDialogState('')
  const [networksText, setNetworks] = useDialogState('')
  const [secret, setSecret] = useState('')
  const [name, hours, networks] = [text.trim(), 24 * Number(days), listOf(networksText)]
  const flags = [
    repeatedFlag('--role', chosen),
    repeatedFlag('--expiry', hours > 0 ? [`${hours}h`] : []),
    repeatedFlag('--network', networks),
  ]
  const create = async (): Promise<string> => {
    if (roles && chosen.length === 0) throw new Error('select at least one role')
    const expiresAtMs = hours > 0 ? Date.now() + hours * HOUR_MS : 0
    const limits = { roles: chosen, networks, expiresAtMs }
    const spec = { annotations: { name }, kind: CredentialKind.TOKEN, ...limits }
    setSecret((await access.createCredential({ spec })).secret)
    done()
    return `${name}: created`
  }
  return (
    <>
      <Action
        label="Create token"
        verb="Create"
        title="Create a token"
        icon={KeyRound}
        isPrimary={isPrimary}
        command={`skein token create${flags.join('')} ${shellQuote(name || 'NAME')}`}
        run={create}
      >
        <TextField label="Name" required value={text} change={setText} />
        {roles && <RoleChoice roles={roles} value={chosen} change={setChosen} />}
        <TextField
          label="Expires after (days)"
          hint="If empty, the token does not expire."
          type="number"
          min={1}
          max={MAX_DAYS}
          value={days}
          change={setDays}
        />
        <TextField
          label="Allowed networks"
          hint="Optional. The token is accepted only from these networks, such as 10.0.0.0/8."
          value={networksText}
          change={setNetworks}
        />
      </Action>
      <SecretDialog title="New token" noun="token" value={secret} change={setSecret} />
    </>
  )
}

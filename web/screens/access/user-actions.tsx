// Dialogs that create, change and remove a user.
import { UserPlus } from 'lucide-preact'
import type { User } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { access } from '../../live/call.ts'
import { reloading } from '../../live/edit.ts'
import { repeatedFlag } from '../../model/roles.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { TextField } from '../../parts/text-field.tsx'
import { Password, RoleChoice, type RoleDialogProps } from './fields.tsx'

export function CreateUser({
  roles,
  done,
  isPrimary = false,
}: RoleDialogProps & { readonly isPrimary?: boolean }) {
  const [text, setText] = useDialogState('')
  const [chosen, setChosen] = useDialogState<readonly string[]>([])
  const [password, setPassword] = useDialogState('')
  const name = text.trim()
  return (
    <Action
      label="Create user"
      verb="Create"
      title="Create a user"
      icon={UserPlus}
      isPrimary={isPrimary}
      command={`skein user create${repeatedFlag('--role', chosen)} --password ${shellQuote(name || 'NAME')}`}
      run={async () => {
        if (chosen.length === 0) throw new Error('select at least one role')
        await access.createUser({ spec: { annotations: { name }, roles: chosen }, password })
        done()
        return `${name}: created`
      }}
    >
      <TextField label="Name" required value={text} change={setText} />
      <Password value={password} change={setPassword} />
      <RoleChoice roles={roles} value={chosen} change={setChosen} />
    </Action>
  )
}

export function UserActions({ user, roles, done }: RoleDialogProps & { readonly user: User }) {
  const name = nameOf(user)
  const [chosen, setChosen] = useDialogState<readonly string[]>(user.spec?.roles ?? [])
  const [password, setPassword] = useDialogState('')
  const base = { id: user.id, specVersion: user.meta?.specVersion ?? 0 }
  return (
    <div class="actions">
      <Action
        label="Roles…"
        verb="Save"
        title={`Roles for ${name}`}
        command={`skein user update${repeatedFlag('--role', chosen)} ${shellQuote(name)}`}
        run={async () => {
          await reloading(
            access.updateUser({ ...base, spec: { ...user.spec, roles: chosen } }),
            done,
          )
          return `${name}: ${chosen.join(', ') || 'no roles'}`
        }}
      >
        <RoleChoice roles={roles} value={chosen} change={setChosen} />
      </Action>
      <Action
        label="Password…"
        verb="Save"
        title={`New password for ${name}`}
        command={`skein user update --password ${shellQuote(name)}`}
        run={async () => {
          await access.updateUser({ id: user.id, password })
          done()
          return `${name}: password changed`
        }}
      >
        <p>The user is logged out of all sessions.</p>
        <Password value={password} change={setPassword} />
      </Action>
      <RemoveAction
        name={name}
        command={`skein user rm ${shellQuote(name)}`}
        remove={async () => {
          await access.removeUser({ id: user.id })
          done()
        }}
      >
        <p>This user’s tokens and sessions will be revoked.</p>
      </RemoveAction>
    </div>
  )
}

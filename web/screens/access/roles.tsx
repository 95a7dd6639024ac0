// The list of roles, and the dialogs that create, edit and remove them.
import { Plus } from 'lucide-preact'
import type { Role } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { isLinkRole } from '../../../services/git/role.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { PERMISSIONS } from '../../../services/permissions/permissions.ts'
import { access } from '../../live/call.ts'
import { reloading } from '../../live/edit.ts'
import {
  type RoleDraft,
  draftOfRole,
  grantOfDraft,
  roleCommand,
  stacksText,
} from '../../model/roles.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { type Draft, useDraft } from '../../parts/inputs.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, Table } from '../../parts/table.tsx'
import { TextField } from '../../parts/text-field.tsx'
import { Badges, Choices, type RoleDialogProps } from './fields.tsx'

type Done = Pick<RoleDialogProps, 'done'>

const NEW_ROLE: RoleDraft = { rights: ['view', 'logs'], stacks: '*', domains: '', maxPriority: '' }

export function Roles({ roles, done }: RoleDialogProps) {
  return (
    <Section title="Roles" actions={<CreateRole done={done} />}>
      <Table
        label="Roles"
        columns={[
          { head: 'Name', cell: nameOf },
          {
            head: 'Permissions',
            cell: ({ spec }) => <Badges names={spec?.rights} />,
            className: 'words',
          },
          { head: 'Stacks', cell: ({ spec }) => stacksText(spec?.stacks ?? []) },
          { head: 'Domains', cell: ({ spec }) => spec?.domains.join(', ') },
          actionsColumn<Role>(role =>
            role.id === '' || isLinkRole(nameOf(role)) ? (
              <span class="soft">{role.id === '' ? 'built in' : 'Git link'}</span>
            ) : (
              <RoleActions role={role} done={done} />
            ),
          ),
        ]}
        rows={roles}
        keyOf={nameOf}
      />
    </Section>
  )
}

function CreateRole({ done }: Done) {
  const { form, fields } = useDraft({ ...NEW_ROLE, name: '' })
  const name = form.name.trim()
  return (
    <Action
      label="Create role"
      verb="Create"
      title="Create a role"
      icon={Plus}
      command={roleCommand('create', name || 'NAME', form)}
      run={async () => {
        await access.createRole({ spec: { annotations: { name }, ...grantOfDraft(form) } })
        done()
        return `${name}: created`
      }}
    >
      <TextField label="Name" required {...fields.name} />
      <GrantFields fields={fields} />
    </Action>
  )
}

function RoleActions({ role, done }: Done & { readonly role: Role }) {
  const name = nameOf(role)
  const { form, fields } = useDraft(draftOfRole(role), { stacks: ', ', domains: ', ' })
  return (
    <div class="actions">
      <Action
        label="Edit…"
        verb="Save"
        title={`Edit ${name}`}
        command={roleCommand('update', name, form)}
        run={async () => {
          const specVersion = role.meta?.specVersion ?? 0
          const request = { id: role.id, specVersion, spec: grantOfDraft(form) }
          await reloading(access.updateRole(request), done)
          return `${name}: updated`
        }}
      >
        <p>Changes apply immediately to all users and tokens that have this role.</p>
        <GrantFields fields={fields} />
      </Action>
      <RemoveAction
        name={name}
        command={`skein role rm ${shellQuote(name)}`}
        remove={async () => {
          await access.removeRole({ id: role.id })
          done()
        }}
      >
        <p>A role can be removed only if no user or token has it.</p>
      </RemoveAction>
    </div>
  )
}

function GrantFields({ fields }: Pick<Draft<RoleDraft>, 'fields'>) {
  return (
    <>
      <TextField
        label="Stacks"
        hint="Names or patterns, such as shop, shop-*. The pattern * matches all stacks."
        required
        {...fields.stacks}
      />
      <Choices legend="Permissions" options={Object.entries(PERMISSIONS)} {...fields.rights} />
      {fields.rights.value.includes('deploy') && (
        <>
          <TextField
            label="Domains"
            hint="Optional. The role can route only these domains and their subdomains."
            {...fields.domains}
          />
          <TextField
            label="Maximum priority"
            hint="Optional. The default is 0, or no limit for all stacks."
            type="number"
            {...fields.maxPriority}
          />
        </>
      )}
    </>
  )
}

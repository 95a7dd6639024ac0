// The user's own password and credentials.
import type { Credential } from '../../../proto/index.ts'
import { access } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { may } from '../../live/permissions.ts'
import { currentUser } from '../../live/session.ts'
import { Action } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import { Facts } from '../../parts/facts.tsx'
import { useDraft } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { CreateToken } from './create-token.tsx'
import { Credentials } from './credentials.tsx'
import { Badges, Password } from './fields.tsx'

export function Account() {
  const { name = '', roles = [], userId = '', credentialId } = currentUser.value ?? {}
  // Filter the list down to the current user's credentials, because administrators receive the
  // credentials of all users.
  const isOwn = ({ id, parentId, spec }: Credential): boolean =>
    !may('people') ||
    (userId ? spec?.userId === userId : [id, parentId].includes(credentialId ?? id))
  const { data, error, run: load } = useQuery(() => access.listCredentials({}), [])
  return (
    <Page
      title="Account"
      lead="Your roles, tokens and sessions"
      actions={<CreateToken done={load} isPrimary />}
    >
      <Section title="Profile" actions={userId !== '' && <ChangePassword done={load} />}>
        <Facts
          facts={[
            ['Name', name],
            ['Roles', roles.length === 0 ? 'none' : <Badges key="roles" names={roles} />],
          ]}
        />
      </Section>
      <Section title="Tokens and sessions">
        <Alert text={error} />
        {data ? (
          <Credentials
            credentials={data.credentials.filter(isOwn)}
            owner={() => name}
            done={load}
            empty="A token lets a program or the command line act with your permissions."
          />
        ) : (
          error === '' && <Loading what="tokens" />
        )}
        {userId === '' && (
          <p class="soft">Tokens that you create stop working when this session ends.</p>
        )}
      </Section>
    </Page>
  )
}

function ChangePassword({ done }: { readonly done: () => void }) {
  const { form, fields } = useDraft({ currentPassword: '', password: '' })
  return (
    <Action
      label="Change password…"
      verb="Save"
      title="Change your password"
      command="skein user passwd"
      run={async () => {
        await access.changePassword(form)
        done()
        return 'Password changed'
      }}
    >
      <Password
        label="Current password"
        autocomplete="current-password"
        {...fields.currentPassword}
      />
      <Password label="New password" {...fields.password} />
    </Action>
  )
}

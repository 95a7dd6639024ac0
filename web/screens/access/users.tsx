import { KeyRound, Users } from 'lucide-preact'
import type { Credential, Role, User } from '../../../proto/index.ts'
import { isLinkRole } from '../../../services/git/role.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { access } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { Alert } from '../../parts/alert.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, Table } from '../../parts/table.tsx'
import { Credentials } from './credentials.tsx'
import { CreateToken } from './create-token.tsx'
import { Badges, type RoleDialogProps } from './fields.tsx'
import { Roles } from './roles.tsx'
import { CreateUser, UserActions } from './user-actions.tsx'

async function listAll(): Promise<{
  readonly users: readonly User[]
  readonly roles: readonly Role[]
  readonly credentials: readonly Credential[]
}> {
  const [{ users }, { roles }, { credentials }] = await Promise.all([
    access.listUsers({}),
    access.listRoles({}),
    access.listCredentials({}),
  ])
  return { users, roles, credentials }
}

export function UsersPage() {
  const { data, error, run: done } = useQuery(listAll, [])
  const alert = <Alert text={error} />
  if (!data) return <Page title="Users">{error === '' ? <Loading what="users" /> : alert}</Page>
  const { users, credentials } = data
  const roles = data.roles.filter(role => !isLinkRole(nameOf(role)))
  const owner = ({ spec }: Credential): string => {
    const user = users.find(({ id }) => id === spec?.userId)
    return user ? nameOf(user) : (spec?.roles ?? []).join(', ')
  }
  const createToken = <CreateToken roles={roles} done={done} />
  return (
    <Page
      title="Users"
      lead="Who can use the cluster, and what they can do"
      actions={<CreateUser roles={roles} done={done} isPrimary />}
    >
      {error !== '' && alert}
      <Section title="Accounts">
        <UserTable users={users} roles={roles} done={done} />
      </Section>
      <Roles roles={data.roles} done={done} />
      <Section title="Tokens and sessions" actions={createToken}>
        <Credentials
          credentials={credentials}
          owner={owner}
          done={done}
          empty={
            <Empty icon={KeyRound} right="people" command="skein token create --role deployer NAME">
              Tokens authenticate programs such as CI pipelines. There are no tokens yet.
            </Empty>
          }
        />
      </Section>
    </Page>
  )
}

function UserTable({ users, ...props }: RoleDialogProps & { readonly users: readonly User[] }) {
  return (
    <Table
      label="Users"
      columns={[
        { head: 'Name', cell: nameOf, sort: nameOf },
        { head: 'Roles', cell: ({ spec }) => <Badges names={spec?.roles} />, className: 'words' },
        actionsColumn<User>(user => <UserActions user={user} {...props} />),
      ]}
      rows={users}
      empty={
        <Empty
          icon={Users}
          right="people"
          actions={<CreateUser {...props} />}
          command="skein user create --role ROLE --password NAME"
        >
          Users log in to the console with a name and password. Currently only administrators of the
          manager hosts have access.
        </Empty>
      }
    />
  )
}

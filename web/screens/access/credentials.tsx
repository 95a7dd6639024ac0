// The table of tokens, sessions and client certificates.
import type { ComponentChildren } from 'preact'
import { type Credential, CredentialKind } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { access } from '../../live/call.ts'
import { currentUser } from '../../live/session.ts'
import { now } from '../../live/store.ts'
import { Action } from '../../parts/action.tsx'
import { Deadline } from '../../parts/deadline.tsx'
import { actionsColumn, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'

const KINDS: Readonly<Record<CredentialKind, string>> = {
  [CredentialKind.TOKEN]: 'token',
  [CredentialKind.SESSION]: 'session',
  [CredentialKind.LOGIN_CODE]: 'login link',
  [CredentialKind.CERTIFICATE]: 'certificate',
}

const isCurrent = ({ id }: Credential): boolean => id === currentUser.value?.credentialId

const kindOf = (credential: Credential): string =>
  isCurrent(credential) ? 'this session' : KINDS[credential.spec?.kind ?? CredentialKind.TOKEN]

export function Credentials({
  credentials,
  owner,
  done,
  empty,
}: {
  readonly credentials: readonly Credential[]
  readonly owner: (credential: Credential) => string
  readonly done: () => void
  readonly empty: ComponentChildren
}) {
  return (
    <Table
      label="Tokens and sessions"
      columns={[
        { head: 'Name', cell: nameOf, sort: nameOf },
        { head: 'Kind', cell: kindOf, sort: kindOf },
        { head: 'User or roles', cell: owner, isExtra: true },
        {
          head: 'Expires',
          cell: ({ spec }) => <Expiry atMs={spec?.expiresAtMs ?? 0} />,
          sort: ({ spec }) => spec?.expiresAtMs || Number.MAX_SAFE_INTEGER,
        },
        {
          head: 'Last used',
          cell: ({ lastUsedAtMs: atMs }) => (atMs === 0 ? 'never' : <Ago atMs={atMs} />),
        },
        { head: 'From', cell: ({ lastUsedFrom }) => lastUsedFrom, isExtra: true },
        actionsColumn<Credential>(credential => <Revoke credential={credential} done={done} />),
      ]}
      rows={credentials}
      empty={empty}
    />
  )
}

function Expiry({ atMs }: { readonly atMs: number }) {
  if (atMs === 0) return <>never</>
  return atMs > now.value ? <Deadline atMs={atMs} /> : <span class="badge bad">expired</span>
}

function Revoke({
  credential,
  done,
}: {
  readonly credential: Credential
  readonly done: () => void
}) {
  const name = nameOf(credential)
  return (
    <Action
      label="Revoke…"
      title={`Revoke ${name}`}
      isDangerous
      // Names are unique only among the tokens of one user.
      command={`skein token rm ${credential.id}`}
      run={async () => {
        await access.removeCredential({ id: credential.id })
        done()
        return `${name}: revoked`
      }}
    >
      <p>
        {isCurrent(credential)
          ? 'You will be logged out.'
          : 'Clients that use this credential lose access immediately.'}
      </p>
    </Action>
  )
}

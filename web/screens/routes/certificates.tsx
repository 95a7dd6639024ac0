import { CertificateIssuer, type CertificateListing } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { dueText } from '../../../services/format/route-status.ts'
import {
  certificateStatus,
  isExpiring,
  nextAttemptMs,
} from '../../../services/routes/certificate-status.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { usePoll } from '../../live/poll.ts'
import { now, tables } from '../../live/store.ts'
import { plain } from '../../model/ansi.ts'
import { certificateLook } from '../../model/certificates.ts'
import { stackOf } from '../../model/rights.ts'
import { routePauseMs } from '../../model/routes.ts'
import { Action } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Name } from '../../parts/name.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Deadline } from '../../parts/deadline.tsx'

const { ISSUER_NONE, ISSUER_ACME, ISSUER_CLUSTER, ISSUER_SECRET } = CertificateIssuer

const ISSUERS: Readonly<Record<CertificateIssuer, string>> = {
  [ISSUER_NONE]: '',
  [ISSUER_ACME]: 'ACME',
  [ISSUER_CLUSTER]: 'cluster authority',
  [ISSUER_SECRET]: 'secret',
}

const hostOf = ({ certificate }: CertificateListing): string => certificate?.id ?? ''
const expiryOf = ({ certificate }: CertificateListing): number => certificate?.notAfterMs ?? 0

const COLUMNS: readonly Column<CertificateListing>[] = [
  { head: 'Name', cell: row => <Name>{hostOf(row)}</Name>, sort: hostOf },
  { head: 'Status', cell: row => <CertificateState row={row} />, className: 'words' },
  { head: 'Issuer', cell: row => ISSUERS[row.certificate?.issuer || row.wantedIssuer] },
  { head: 'Expires', cell: row => <Deadline atMs={expiryOf(row)} />, sort: expiryOf },
  {
    head: 'Next renewal',
    cell: row => nextAttemptMs(row) > 0 && dueText(nextAttemptMs(row), now.value),
    isExtra: true,
  },
  actionsColumn(row => <CertificateActions row={row} />),
]

export function Certificates() {
  const { data, error } = usePoll(
    async () => (await control.listCertificates({})).certificates,
    ({ length }) => routePauseMs(length),
  )
  return (
    <Section title="Certificates">
      <Alert text={error} />
      {data ? (
        <Table
          label="Certificates"
          columns={COLUMNS}
          rows={data}
          keyOf={hostOf}
          empty="Each host name gets a certificate when you add its route."
        />
      ) : (
        error === '' && <Loading what="certificates" />
      )}
    </Section>
  )
}

function CertificateState({ row }: { readonly row: CertificateListing }) {
  const status = certificateStatus(row, now.value)
  const text = status === 'valid' && isExpiring(row, now.value) ? 'expires soon' : status
  return (
    <>
      <Status look={certificateLook(row, now.value)} text={text} />
      {row.certificate?.error && <p class="soft">{plain(row.certificate.error)}</p>}
    </>
  )
}

function mayRenew(host: string): boolean {
  return (
    may('deploy') ||
    [...tables.service.value.values()].some(
      each => each.spec?.routes.some(route => route.host === host) && may('deploy', stackOf(each)),
    )
  )
}

function CertificateActions({ row }: { readonly row: CertificateListing }) {
  const name = hostOf(row)
  const isUsed = row.wantedIssuer !== ISSUER_NONE
  return (
    <div class="actions">
      {isUsed && row.wantedIssuer !== ISSUER_SECRET && mayRenew(name) && (
        <Action
          label="Renew…"
          title={`Renew the certificate for ${name}`}
          command={`skein certificate renew ${shellQuote(name)}`}
          run={async () => {
            await control.renewCertificate({ name })
            return `${name}: renewal requested`
          }}
        >
          <p>The current certificate is served until the new one is ready.</p>
        </Action>
      )}
      {row.certificate?.meta && may('cluster') && (
        <Action
          label="Remove…"
          title={`Remove the certificate for ${name}`}
          isDangerous
          command={`skein certificate rm ${isUsed ? '--force ' : ''}${shellQuote(name)}`}
          run={async () => {
            await control.removeCertificate({ name, force: isUsed })
            return `${name}: certificate removed`
          }}
        >
          <p>
            The certificate and its key are deleted, but not revoked.
            {isUsed && ' It is in use, so browsers reject the host name until a new one is issued.'}
          </p>
        </Action>
      )}
    </div>
  )
}

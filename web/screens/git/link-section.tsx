import type { GitLinkStatus } from '../../../proto/index.ts'
import {
  isChangedByHand,
  linkedStack,
  linkFindings,
  linkOutcome,
  linkState,
  shortCommit,
} from '../../../services/git/link-text.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import type { GitLinksQuery } from '../../live/git-links.ts'
import { may } from '../../live/permissions.ts'
import { now } from '../../live/store.ts'
import { Alert } from '../../parts/alert.tsx'
import { Command } from '../../parts/command.tsx'
import { Facts } from '../../parts/facts.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { Ago } from '../../parts/time.tsx'
import { Attempts } from './attempts.tsx'
import { LINK_LOOKS } from './looks.ts'
import { LinkActions } from './link-actions.tsx'
import './git.css'

interface StatusProps {
  readonly status: GitLinkStatus
}

export function LinkOutcome({ status }: StatusProps) {
  return <Status look={LINK_LOOKS[linkState(status)]} text={linkOutcome(status)} />
}

export function LinkSection({ links: [status] = [], error, reload }: GitLinksQuery) {
  if (!status) return null
  const stack = linkedStack(status)
  return (
    <Section
      title="Deploys"
      actions={may('deploy', stack) && <LinkActions status={status} reload={reload} />}
    >
      {error !== '' && <Alert text={capitalize(error)} />}
      {linkFindings(status, now.value).map(finding => (
        <p key={finding} class="notice wait">
          {capitalize(finding)}
        </p>
      ))}
      <Attempts status={status} reload={reload} />
      <details class="git-settings git-link" open={!status.link?.deployedCommit}>
        <summary>
          Git link{status.commit && `, running commit ${shortCommit(status.commit)}`}
          {isChangedByHand(status) && ', changed by hand'}
        </summary>
        <div>
          <LinkFacts status={status} />
        </div>
      </details>
    </Section>
  )
}

function LinkFacts({ status }: StatusProps) {
  const { spec, head = '', publicKey } = status.link ?? {}
  const commit = (hash: string) => hash && <code title={hash}>{shortCommit(hash)}</code>
  return (
    <Facts
      facts={[
        ['State', <LinkOutcome key="state" status={status} />],
        ['Repository', `${spec?.url}, ${spec?.branch || 'default branch'}`],
        ['Deployed commit', commit(status.commit)],
        ['Newest commit', commit(head)],
        ['Last check', status.checkedAtMs && <Ago atMs={status.checkedAtMs} />],
        ['Compose files', spec?.files.join(', ')],
        ['Watched paths', spec?.watch.join(', ')],
        ['Roles', spec?.roles.join(', ')],
        ['Variables', status.variables.join(', ')],
        ['Credentials', status.credentials.join(', ')],
        ['Deploy key', publicKey && <Command line={publicKey} />],
        ['Webhook URL', status.webhookPath && <code>{location.origin + status.webhookPath}</code>],
      ]}
    />
  )
}

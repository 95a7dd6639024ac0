import type { GitLinkStatus } from '../../../proto/index.ts'
import {
  attemptResult,
  attemptTitle,
  type GitLinkState,
  linkedStack,
  linkFindings,
  linkOutcome,
  linkState,
  shortCommit,
} from '../../../services/git/link-text.ts'
import { capitalize } from '../../../services/model/enum-names.ts'
import { control } from '../../live/call.ts'
import type { GitLinksQuery } from '../../live/git-links.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { plain } from '../../model/ansi.ts'
import type { DisplayState } from '../../model/display-state.ts'
import { Alert } from '../../parts/alert.tsx'
import { Command } from '../../parts/command.tsx'
import { Facts } from '../../parts/facts.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { Ago } from '../../parts/time.tsx'
import { LinkActions } from './link-actions.tsx'
import './git.css'

const LOOKS: Readonly<Record<GitLinkState, DisplayState>> = {
  pending: 'waiting',
  deploying: 'starting',
  'awaiting image': 'waiting',
  'rolling out': 'starting',
  succeeded: 'done',
  rejected: 'failed',
  failed: 'failed',
  'rolled back': 'failed',
  failing: 'failed',
  cancelled: 'off',
  paused: 'off',
}

interface StatusProps {
  readonly status: GitLinkStatus
}

export function LinkOutcome({ status }: StatusProps) {
  return <Status look={LOOKS[linkState(status)]} text={linkOutcome(status)} />
}

export function LinkSection({ links: [status] = [], error, reload }: GitLinksQuery) {
  if (!status) return null
  const stack = linkedStack(status)
  return (
    <Section
      title="Git"
      actions={may('deploy', stack) && <LinkActions status={status} reload={reload} />}
    >
      {error !== '' && <Alert text={capitalize(error)} />}
      {linkFindings(status).map(finding => (
        <p key={finding} class="notice wait">
          {capitalize(finding)}
        </p>
      ))}
      <LinkFacts status={status} />
      {may('logs', stack) && <Output status={status} />}
    </Section>
  )
}

function LinkFacts({ status }: StatusProps) {
  const { spec, head = '', attempt, publicKey } = status.link ?? {}
  const commit = (hash: string) => hash && <code title={hash}>{shortCommit(hash)}</code>
  return (
    <Facts
      facts={[
        ['State', <LinkOutcome key="state" status={status} />],
        ['Repository', `${spec?.url}, ${spec?.branch || 'default branch'}`],
        ['Deployed commit', commit(status.commit)],
        ['Newest commit', commit(head)],
        ['Latest attempt', attempt && capitalize(attemptTitle(attempt))],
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

/** The output is stored in the link, so it can change only with the link's version. */
function Output({ status }: StatusProps) {
  const { data } = useQuery(
    () => control.getGitLog({ stack: linkedStack(status) }),
    [status.link?.meta?.version],
  )
  const attempt = data?.status?.link?.attempt
  if (!attempt?.output.length) return null
  return (
    <pre class="git-output" tabIndex={0} role="group" aria-label="Output of the latest attempt">
      {[...attempt.output.map(plain), capitalize(attemptResult(attempt))].join('\n')}
    </pre>
  )
}

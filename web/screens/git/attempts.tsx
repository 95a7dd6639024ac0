// The latest attempts of a link, each with its log and actions.
import { useEffect, useState } from 'preact/hooks'
import { type GitAttempt, type GitLinkStatus, GitState } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { pluralize } from '../../../services/format/counted.ts'
import {
  attemptResult,
  attemptTitle,
  GIT_STATES,
  linkedStack,
  shortCommit,
} from '../../../services/git/link-text.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { useQuery } from '../../live/query.ts'
import { plain } from '../../model/ansi.ts'
import { Action, Dialog } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { Alert } from '../../parts/alert.tsx'
import { Button } from '../../parts/button.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Status } from '../../parts/shape.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { LINK_LOOKS } from './looks.ts'

const FIRST_ROWS = 5
const FOLLOW_MS = 1_000

interface AttemptsProps {
  readonly status: GitLinkStatus
  readonly reload: () => void
}

const COLUMNS: readonly Column<GitAttempt>[] = [
  { head: 'Attempt', cell: ({ number }) => number, className: 'labelled' },
  {
    head: 'Commit',
    cell: ({ commit, subject }) => (
      <>
        <code title={commit}>{shortCommit(commit)}</code> {subject}
      </>
    ),
    className: 'words block',
  },
  {
    head: 'Outcome',
    cell: ({ state }) => <Status look={LINK_LOOKS[GIT_STATES[state]]} text={GIT_STATES[state]} />,
  },
  { head: 'Started', cell: ({ startedAtMs }) => <Ago atMs={startedAtMs} /> },
]

export function Attempts({ status, reload }: AttemptsProps) {
  const stack = linkedStack(status)
  const [opened, setOpened] = useState<GitAttempt>()
  const { data, error } = useQuery(
    () => control.listGitAttempts({ stack }),
    [status.link?.meta?.version],
  )
  const actions = actionsColumn<GitAttempt>(attempt => (
    <div class="actions">
      {may('deploy', stack) && <AttemptAction status={status} reload={reload} attempt={attempt} />}
      {may('logs', stack) && <Button onClick={() => setOpened(attempt)}>Log</Button>}
    </div>
  ))
  return (
    <>
      {error !== '' && <Alert text={capitalize(error)} />}
      {data && (
        <Table
          label="Deploys"
          columns={[...COLUMNS, actions]}
          rows={data.attempts}
          keyOf={({ number }) => String(number)}
          firstRows={FIRST_ROWS}
          empty="No commit has been tried yet."
        />
      )}
      {opened && <AttemptLog stack={stack} opened={opened} close={() => setOpened(undefined)} />}
    </>
  )
}

function AttemptAction({
  status,
  reload,
  attempt,
}: AttemptsProps & { readonly attempt: GitAttempt }) {
  const stack = linkedStack(status)
  const { number, commit, state } = attempt
  const [ignoresErrors, setIgnoresErrors] = useDialogState(false)
  if (state < GitState.GIT_ROLLING_OUT)
    return (
      <Action
        key="cancel"
        label="Cancel…"
        verb="End the attempt"
        title={`Cancel attempt ${number} of ${stack}`}
        isDangerous
        command={`skein git sync --cancel ${shellQuote(stack)}`}
        run={async () => {
          await control.cancelGit({ stack, attempt: number })
          reload()
          return `${stack}: attempt ${number} cancelled`
        }}
      >
        <p>The build ends, and {attemptTitle(attempt)} is skipped. Later commits are deployed.</p>
      </Action>
    )
  if (state === GitState.GIT_ROLLING_OUT) return null
  return (
    <Action
      key="deploy"
      label="Deploy this commit…"
      title={`Deploy ${attemptTitle(attempt)}`}
      command={`skein git sync --commit ${shortCommit(commit)} ${ignoresErrors ? '--ignore-migration-errors ' : ''}${shellQuote(stack)}`}
      run={async () => {
        await control.syncGit({
          stack,
          commit,
          ...(ignoresErrors && { ignoreMigrationErrors: true }),
        })
        setIgnoresErrors(false)
        reload()
        return `${stack}: deploying commit ${shortCommit(commit)}`
      }}
    >
      <p>The commit is deployed with the link’s current variables. A build in progress ends.</p>
      <label class="check">
        <input
          type="checkbox"
          checked={ignoresErrors}
          onChange={() => setIgnoresErrors(!ignoresErrors)}
        />
        Continue if a migration or hook fails
      </label>
    </Action>
  )
}

interface AttemptLogProps {
  readonly stack: string
  readonly opened: GitAttempt
  readonly close: () => void
}

function AttemptLog({ stack, opened, close }: AttemptLogProps) {
  const { number } = opened
  const query = useQuery(() => control.getGitLog({ stack, attempt: number }), [number])
  const attempt = query.data?.status?.link?.attempt
  const isOver = attempt && attempt.state > GitState.GIT_ROLLING_OUT && !attempt.watched
  useEffect(() => {
    const timer = isOver || query.isBusy ? undefined : setTimeout(query.run, FOLLOW_MS)
    return () => clearTimeout(timer)
  }, [query.isBusy, query.data])
  return (
    <Dialog title={`Attempt ${number}: ${attemptTitle(opened)}`} className="git-log" close={close}>
      <div class="git-output" tabIndex={0} role="group" aria-label="Output">
        {attempt ? <pre>{logText(attempt)}</pre> : <Loading what="the log" />}
      </div>
      {query.error !== '' && <Alert text={capitalize(query.error)} />}
      <Button onClick={close}>Close</Button>
    </Dialog>
  )
}

function logText(attempt: GitAttempt): string {
  const { droppedLines, output } = attempt
  const omitted = droppedLines > 0 ? [`(${pluralize(droppedLines, 'line')} omitted)`] : []
  return [...omitted, ...output.map(plain), capitalize(attemptResult(attempt))].join('\n')
}

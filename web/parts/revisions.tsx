// The revision history of a service or stack, with authors, messages and rollback actions.
import { useEffect } from 'preact/hooks'
import type { PastRevision } from '../../proto/console.ts'
import { shellQuote } from '../../runtime/text.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { control, get } from '../live/call.ts'
import { useCall } from '../live/query.ts'
import { may } from '../live/permissions.ts'
import { services } from '../live/store.ts'
import { Action } from './action.tsx'
import { Changes } from './changes.tsx'
import { DeployNotice } from './deploy-notice.tsx'
import { Section } from './section.tsx'
import { actionsColumn, type Column, Table } from './table.tsx'
import { Moment } from './time.tsx'
import { StackRollback } from './stack-rollback.tsx'
import { type ListCheckpointsResponse, CheckpointState } from '../../proto/index.ts'
import { isSetAside } from '../../services/model/checkpoint.ts'

/** Delay before refetching, because a revision is written shortly after its spec. */
const WRITTEN_MS = 500

/** Polling interval while the latest deploy has no final outcome. */
const OPEN_MS = 2_000

export interface RevisionsProps {
  readonly of: 'service' | 'stack'
  /** The service ID or stack name. */
  readonly id: string
  readonly name: string
  /** The stack against which the user's permission to roll back is checked. */
  readonly stack: string
  /** A value that changes with each new revision, to trigger a refetch. */
  readonly at: string | number | undefined
  readonly firstRows?: number | undefined
  readonly checkpoints?: ListCheckpointsResponse | undefined
}

export function Revisions(props: RevisionsProps) {
  const { of, id, stack, at } = props
  const { data: revisions = [], run } = useCall(() =>
    get(`/api/history/${of}/${encodeURIComponent(id)}`).catch(() => []),
  )
  useEffect(() => {
    run()
    const timer = setTimeout(run, WRITTEN_MS)
    return () => clearTimeout(timer)
  }, [of, id, at])
  useEffect(() => {
    const timer = revisions[0]?.isOpen ? setTimeout(run, OPEN_MS) : undefined
    return () => clearTimeout(timer)
  }, [revisions])
  if (revisions.length < 2) return null
  const present = revisions[0]?.number
  return (
    <Section title="Revisions">
      <Table
        label="Revisions"
        columns={may('deploy', stack) ? [...COLUMNS, rollbackColumn(props, present)] : COLUMNS}
        rows={revisions}
        firstRows={props.firstRows}
        keyOf={revision => String(revision.number)}
      />
    </Section>
  )
}

const COLUMNS: readonly Column<PastRevision>[] = [
  {
    head: 'Revision',
    cell: ({ number, isPinned }) => `${number}${isPinned ? ', pinned' : ''}`,
    className: 'labelled',
  },
  { head: 'When', cell: ({ atMs }) => <Moment atMs={atMs} /> },
  { head: 'Author', cell: ({ author }) => author },
  {
    head: 'Changes',
    cell: ({ changes, commit, message, result }) => (
      <>
        {commit !== '' && (
          <p>
            Commit <code title={commit}>{shortCommit(commit)}</code>
          </p>
        )}
        {message !== '' && <p>{message}</p>}
        <Changes changes={changes} />
        {result !== '' && (
          <p class="soft" title={result}>
            {result.split('\n')[0]}
          </p>
        )}
      </>
    ),
    className: 'words block',
  },
]

function rollbackColumn(props: RevisionsProps, present: number | undefined): Column<PastRevision> {
  return actionsColumn(
    revision => revision.number !== present && <RollBackTo {...props} revision={revision} />,
  )
}

function RollBackTo(props: RevisionsProps & { readonly revision: PastRevision }) {
  const { of, id, name, checkpoints: list } = props
  const { number, back } = props.revision
  const changes = (
    <>
      {back.length === 0 ? (
        <p>This revision is identical to the current one.</p>
      ) : (
        <>
          <p>The rollback uses that revision’s secrets and configs, and makes these changes:</p>
          <Changes changes={back} isOpen />
        </>
      )}
      <DeployNotice
        objects={services.value.filter(view => view.id === id).map(view => view.service)}
      />
    </>
  )
  const checkpoint = list?.checkpoints.findLast(
    each => each.revision === number && each.state === CheckpointState.READY && !isSetAside(each),
  )
  if (list && checkpoint)
    return (
      <StackRollback
        label="Roll back…"
        name={name}
        checkpoint={checkpoint}
        withoutData={changes}
        isAdvised={Object.values(list.undoIds).includes(checkpoint.id)}
      />
    )
  return (
    <Action
      label="Roll back…"
      title={`Roll back ${name} to revision ${number}`}
      command={`skein ${of} rollback --to ${number} ${shellQuote(name)}`}
      run={async () => {
        if (of === 'service') await control.updateService({ id, rollback: true, revision: number })
        else await control.rollBackStack({ name, revision: number })
        return `${name}: rolling back to revision ${number}`
      }}
    >
      {changes}
    </Action>
  )
}

// The revision history of a service or stack, with authors, messages and rollback actions.
import { useEffect } from 'preact/hooks'
import type { PastRevision } from '../../proto/console.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { get } from '../live/call.ts'
import { useCall } from '../live/query.ts'
import { may } from '../live/permissions.ts'
import { tables } from '../live/store.ts'
import { DialogButton } from './action.tsx'
import { Alert } from './alert.tsx'
import { Button } from './button.tsx'
import { Changes } from './changes.tsx'
import { ServiceRollbackDialog } from './roll-back.tsx'
import { Section } from './section.tsx'
import { actionsColumn, type Column, Table } from './table.tsx'
import { Moment } from './time.tsx'
import { StackRollback } from './stack-rollback.tsx'
import { type ListCheckpointsResponse, CheckpointState } from '../../proto/index.ts'
import { isSetAside } from '../../services/data/checkpoint.ts'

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
  // A stack that exists only as labels on services has no history.
  const history = useCall(() =>
    get(`/api/history/${of}/${encodeURIComponent(id)}`).catch(ignoreCodes('NotFound')),
  )
  const { data: revisions = [], error, run } = history
  useEffect(() => {
    run()
    const timer = setTimeout(run, WRITTEN_MS)
    return () => clearTimeout(timer)
  }, [of, id, at])
  useEffect(() => {
    const timer = revisions[0]?.isOpen ? setTimeout(run, OPEN_MS) : undefined
    return () => clearTimeout(timer)
  }, [revisions])
  // A service's revisions have a tab of their own, which must not be empty.
  const isListed = revisions.length >= (of === 'stack' ? 2 : 1)
  if (!isListed && error === '') return null
  const present = revisions[0]?.number
  const retry = (
    <Button disabled={history.isBusy} onClick={run}>
      Try again
    </Button>
  )
  return (
    <Section title="Revisions" actions={error !== '' && retry}>
      {error !== '' && <Alert text={`Failed to load the revisions: ${error}`} />}
      {isListed && (
        <Table
          label="Revisions"
          columns={may('deploy', stack) ? [...COLUMNS, rollbackColumn(props, present)] : COLUMNS}
          rows={revisions}
          firstRows={props.firstRows}
          keyOf={revision => String(revision.number)}
        />
      )}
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
    cell: ({ changes, commit, imagesFrom, message, result }) => (
      <>
        {commit !== '' && (
          <p>
            Commit <code title={commit}>{shortCommit(commit)}</code>
          </p>
        )}
        {imagesFrom !== '' && <p>Images from {imagesFrom}</p>}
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
    ({ number }) => number !== present && <RollBackTo {...props} revision={number} />,
  )
}

function RollBackTo(props: RevisionsProps & { readonly revision: number }) {
  const { of, id, name, revision, checkpoints: list } = props
  const service = tables.service.value.get(id)
  if (of === 'service')
    return (
      service && (
        <DialogButton
          label="Roll back…"
          dialog={close => <ServiceRollbackDialog {...{ service, name, revision, close }} />}
        />
      )
    )
  const checkpoint = list?.checkpoints.findLast(
    each => each.revision === revision && each.state === CheckpointState.READY && !isSetAside(each),
  )
  const isAdvised = Object.values(list?.undoIds ?? {}).some(each => each === checkpoint?.id)
  return <StackRollback label="Roll back…" {...{ name, revision, checkpoint, isAdvised }} />
}

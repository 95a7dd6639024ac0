// A stack's checkpoints, and the rollback that is restoring one.
import { Camera } from 'lucide-preact'
import {
  type Checkpoint,
  type ListCheckpointsResponse,
  CheckpointRestorePhase,
  CheckpointState,
} from '../../../proto/index.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import {
  CHECKPOINT_CAUSES,
  checkpointState,
  coveredText,
  DELETES_SET_ASIDE,
  restoreProgress,
  setAsideNotice,
  uncoveredText,
} from '../../../services/format/checkpoint.ts'
import { isSetAside, shortCheckpointId } from '../../../services/data/checkpoint.ts'
import { apiRequest, control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { usePoll } from '../../live/poll.ts'
import { size } from '../../model/text.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { Section } from '../../parts/section.tsx'
import { StackRollback } from '../../parts/stack-rollback.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'

const REVISION_PAUSE_MS = 10_000

export interface CheckpointsProps {
  readonly name: string
  readonly list: ListCheckpointsResponse
  readonly refresh: () => void
}

export function Checkpoints(props: CheckpointsProps) {
  const { name, list } = props
  const mayChange = may('deploy', name) && !list.checkpoints.some(({ restore }) => restore)
  return (
    <Section title="Checkpoints" actions={mayChange && <TakeCheckpoint {...props} />}>
      <Table
        label="Checkpoints"
        columns={mayChange ? [...columns(list), checkpointActions(props)] : columns(list)}
        rows={list.checkpoints.toReversed()}
        empty={<p class="soft">A checkpoint lets a rollback restore the stack’s data too.</p>}
      />
    </Section>
  )
}

export function RunningRollback({ name, list, refresh }: CheckpointsProps) {
  const { id = '', restore } = list.checkpoints.find(each => each.restore) ?? {}
  if (!restore) return null
  const isCancelled = restore.phase === CheckpointRestorePhase.REVERTING
  const cancel = (
    <Action
      label="Cancel rollback…"
      title={`Cancel the rollback of ${name}`}
      command={`skein stack rollback --cancel ${shellQuote(name)}`}
      run={async () => {
        await control.cancelRollback({ name })
        refresh()
        return `${name}: cancelling the rollback`
      }}
    >
      <p>The stack keeps its current revision and data, and the checkpoint is kept too.</p>
    </Action>
  )
  return (
    <Section title="Rolling back with data" actions={may('deploy', name) && !isCancelled && cancel}>
      <p role="status">
        Checkpoint {shortCheckpointId(id)}: {restoreProgress(restore)}
      </p>
    </Section>
  )
}

/** Offers the data that the last restore has replaced, until the stack is deployed again. */
export function UndoRollback({ name, list }: CheckpointsProps) {
  const aside = list.checkpoints.findLast(isSetAside)
  if (aside?.state !== CheckpointState.READY || !may('deploy', name)) return null
  if (list.checkpoints.some(({ restore }) => restore)) return null
  return <UndoOffer key={aside.id} name={name} aside={aside} />
}

function UndoOffer({ name, aside }: { readonly name: string; readonly aside: Checkpoint }) {
  const { data: revision } = usePoll(
    async () => (await control.listStackRevisions({ name })).revisions.at(-1)?.number ?? 0,
    () => REVISION_PAUSE_MS,
  )
  if (revision === undefined || revision > (aside.nextRevision || aside.revision)) return null
  return (
    <Section
      title="Data restored"
      actions={<StackRollback label="Undo…" name={name} checkpoint={aside} />}
    >
      <p>{setAsideNotice(aside.id)}</p>
    </Section>
  )
}

function columns({ defaultId, obstacles }: ListCheckpointsResponse): readonly Column<Checkpoint>[] {
  return [
    {
      head: 'Checkpoint',
      cell: ({ id }) => `${shortCheckpointId(id)}${id === defaultId ? ', default' : ''}`,
    },
    { head: 'Taken', cell: each => <Ago atMs={each.takenAtMs || each.requestedAtMs} /> },
    { head: 'Revision', cell: ({ revision }) => revision, className: 'labelled' },
    { head: 'Cause', cell: ({ cause }) => CHECKPOINT_CAUSES[cause] },
    {
      head: 'Data',
      cell: checkpoint => {
        const { data } = checkpoint
        if (isSetAside(checkpoint)) return `${coveredText(data)} (size unknown)`
        const bytes = data.reduce((sum, each) => sum + each.bytes, 0)
        return `${coveredText(data)}${bytes > 0 ? ` (${size(bytes)})` : ''}`
      },
      className: 'words',
      isExtra: true,
    },
    {
      head: 'State',
      cell: each =>
        [checkpointState(each), obstacles[each.id] || each.error].filter(Boolean).join(': '),
      className: 'words',
    },
  ]
}

function checkpointActions({ name, refresh }: CheckpointsProps): Column<Checkpoint> {
  return actionsColumn(checkpoint => (
    <div class="actions">
      {checkpoint.state === CheckpointState.READY && (
        <StackRollback label="Restore…" name={name} checkpoint={checkpoint} />
      )}
      <RemoveAction
        name={`checkpoint ${shortCheckpointId(checkpoint.id)}`}
        command={`skein stack checkpoint --remove ${shortCheckpointId(checkpoint.id)} ${shellQuote(name)}`}
        remove={() => removeCheckpoint(name, checkpoint).finally(refresh)}
      >
        <p>
          {isSetAside(checkpoint)
            ? `${DELETES_SET_ASIDE} ${coveredText(checkpoint.data)}.`
            : 'This deletes the checkpoint’s copies. The stack’s current data is not affected.'}
        </p>
      </RemoveAction>
    </div>
  ))
}

/** Set-aside data is in ordinary volumes, and the leader deletes its record once they are gone. */
async function removeCheckpoint(name: string, checkpoint: Checkpoint): Promise<void> {
  const copies = isSetAside(checkpoint) ? checkpoint.data.map(({ copy }) => copy) : []
  for (const copy of new Set(copies))
    await apiRequest('DELETE', `/api/docker/volumes/${encodeURIComponent(copy)}`).catch(
      ignoreCodes('NotFound'),
    )
  await control.removeCheckpoint({ name, id: checkpoint.id }).catch(ignoreCodes('NotFound'))
}

function TakeCheckpoint({ name, refresh }: CheckpointsProps) {
  return (
    <Action
      label="Take checkpoint…"
      title={`Take a checkpoint of ${name}`}
      icon={Camera}
      command={`skein stack checkpoint ${shellQuote(name)}`}
      run={async () => {
        const { uncovered } = await control.checkpointStack({ name })
        refresh()
        return `${name}: taking a checkpoint. Not covered: ${uncoveredText(uncovered)}`
      }}
    >
      <p>
        This copies the stack’s local data as of one instant, on the nodes that have it. The
        containers that mount the data are paused briefly, and the oldest checkpoint may expire.
      </p>
    </Action>
  )
}

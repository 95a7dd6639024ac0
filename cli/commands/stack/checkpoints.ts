import { Command } from 'commander'
import { type Checkpoint, type ListCheckpointsResponse, v1 } from '../../../proto/index.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import {
  CHECKPOINT_CAUSES,
  checkpointState,
  coveredText,
  sizeText,
} from '../../../services/format/checkpoint.ts'
import { isSetAside, shortCheckpointId } from '../../../services/data/checkpoint.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { linesText } from '../../output/table.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

export function command(context: CommandContext): Command {
  return addListOptions(new Command('checkpoints'))
    .description('List the checkpoints of a stack, newest first')
    .argument('<stack>')
    .action(async (name: string, flags: ListFlags) => {
      const api = await context.connect()
      const list = await api.control.listCheckpoints({ name })
      const fields = checkpointFields(list, context.clock.now(), flags)
      context.stdout.write(renderList(list.checkpoints.toReversed(), fields, flags))
      if (flags.format === undefined && !flags.quiet)
        context.stderr.write(linesText(list.checkpoints.flatMap(cancellationNotes)))
    })
}

function checkpointFields(
  { defaultId, obstacles }: ListCheckpointsResponse,
  nowMs: number,
  { trunc }: ListFlags,
): readonly ListField<Checkpoint>[] {
  const timeOf = (each: Checkpoint): number => each.takenAtMs || each.requestedAtMs
  // Set-aside data is moved, so nothing has measured it.
  const sizeOf = (each: Checkpoint): string => (isSetAside(each) ? 'unknown' : sizeText(each))
  return [
    { name: 'ID', value: ({ id }) => (trunc ? shortCheckpointId(id) : id) },
    { name: 'Taken', value: each => ago(timeOf(each), nowMs) },
    { name: 'TakenAt', hidden: true, value: each => timeReport(timeOf(each)) ?? '' },
    { name: 'Revision', value: ({ revision }) => String(revision) },
    { name: 'Cause', value: ({ cause }) => CHECKPOINT_CAUSES[cause] },
    { name: 'Size', value: each => (each.state === v1.Checkpoint.State.READY ? sizeOf(each) : '') },
    { name: 'PausedMs', hidden: true, value: ({ pausedMs }) => String(pausedMs) },
    { name: 'State', value: checkpointState },
    {
      name: 'Default',
      value: ({ id }) => id === defaultId,
      inTable: ({ id }) => (id === defaultId ? 'yes' : ''),
    },
    { name: 'Data', hidden: trunc, value: ({ data }) => coveredText(data) },
    {
      name: 'Problem',
      value: each => each.restore?.problem || obstacles[each.id] || currentError(each),
    },
  ]
}

/** The error of a cancelled rollback stays in the record, although its cause may be gone. */
function currentError({ state, restore, error }: Checkpoint): string {
  const isReverting = restore?.phase === v1.CheckpointRestore.Phase.REVERTING
  return state === v1.Checkpoint.State.FAILED || isReverting ? error : ''
}

function cancellationNotes({ id, state, restore, error }: Checkpoint): readonly string[] {
  if (state !== v1.Checkpoint.State.READY || restore || error === '') return []
  return [
    `The last rollback to ${shortCheckpointId(id)} did not finish, and changed no data. The reason at that time: ${sanitizeLine(error)}`,
  ]
}

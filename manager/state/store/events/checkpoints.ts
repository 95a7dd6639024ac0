// The events of a stack's checkpoints, and of their restores.
import { type Checkpoint, type Stack, v1 } from '../../../../proto/index.ts'
import { isSetAside, shortCheckpointId } from '../../../../services/data/checkpoint.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { EventContext } from './causes.ts'
import { type EventSink, subjectOf } from './sink.ts'

const { State } = v1.Checkpoint

/** The number of set-aside volumes that an event names. */
const NAMED_MAX = 5

type CheckpointEvent = readonly [action: string, detail: string]

export function emitCheckpointEvents(
  before: Stack | undefined,
  after: Stack | undefined,
  facts: EventContext,
  to: EventSink,
): void {
  if (!before || !after || after.removing) return
  const find = ({ checkpoints }: Stack, id: string): Checkpoint | undefined =>
    checkpoints.find(each => each.id === id)
  const events = [
    ...after.checkpoints.map(each => changeEvent(find(before, each.id), each)),
    // A restore uses its checkpoint up, and has its own event.
    ...before.checkpoints
      .filter(each => !find(after, each.id) && !each.restore)
      .map(each => removalEvent(each, facts)),
  ]
  for (const [action, detail] of events.filter(event => event !== undefined))
    to.tell(subjectOf('stack', after.id, nameOf(after)), action, { detail })
}

function changeEvent(
  before: Checkpoint | undefined,
  after: Checkpoint,
): CheckpointEvent | undefined {
  const { id, state, restore, error, revision, pausedMs } = after
  const what = describe(id)
  if (restore && !before?.restore) return ['data-rollback-begin', what]
  if (!restore && before?.restore) return ['data-rollback-abandoned', `${what}: ${error}`]
  if (state === before?.state) return undefined
  if (isSetAside(after)) {
    const restored = describe(after.replacedBy)
    const detail = `${restored}; the replaced data is set aside as ${what} in ${volumeNames(after)}`
    return ['data-rollback-complete', detail]
  }
  if (state === State.FAILED) return ['checkpoint-failed', `${what}: ${error}`]
  if (state !== State.READY) return undefined
  return ['checkpoint', `${what} of revision ${revision}, after a pause of ${pausedMs} ms`]
}

function removalEvent(checkpoint: Checkpoint, facts: EventContext): CheckpointEvent | undefined {
  const { state, data, revision } = checkpoint
  if (state !== State.READY) return undefined
  const full = data.find(({ nodeId }) => facts.get('node', nodeId)?.description?.diskPressure)
  const cause = full ? `: node ${nodeNameOf(facts, full.nodeId)} is low on disk space` : ''
  return ['checkpoint-removed', `${describe(checkpoint.id)} of revision ${revision}${cause}`]
}

function describe(id: string): string {
  return `checkpoint ${shortCheckpointId(id)}`
}

function volumeNames({ data }: Checkpoint): string {
  const names = [...new Set(data.map(({ copy }) => copy))]
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : ''
  return `${names.slice(0, NAMED_MAX).join(', ')}${more}`
}

// The events of a sealed copy's preparation.
import type { Stack } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { type EventSink, subjectOf } from './sink.ts'

export function emitCloneEvents(
  before: Stack | undefined,
  after: Stack | undefined,
  to: EventSink,
): void {
  if (!before?.clone?.preparation || !after?.clone || after.clone.preparation) return
  const { source, revision, error } = after.clone
  const subject = subjectOf('stack', after.id, nameOf(after))
  if (error) to.tell(subject, 'clone-failed', { detail: error })
  else if (!after.removing)
    to.tell(subject, 'cloned', { detail: `revision ${revision} of stack ${source}` })
}

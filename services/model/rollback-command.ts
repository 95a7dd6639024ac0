// The command that undoes a service's latest update. The console imports this.
import type { Service } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { STACK_LABEL } from './compose-project.ts'
import { displayName } from './object-names.ts'
import { shortCheckpointId } from './checkpoint.ts'

/** Files that a deploy has changed in a volume belong to the stack's revision, not to a spec. */
export function rollbackCommand(service: Service): string {
  const stack = service.filesChangedAtMs && service.spec?.annotations?.labels[STACK_LABEL]
  return stack
    ? `skein stack rollback ${shellQuote(stack)}`
    : `skein service rollback ${shellQuote(displayName(service))}`
}

/** @param defaultId the checkpoint that the command restores unless it names one */
export function dataRollbackCommand(stack: string, id: string, defaultId = ''): string {
  return id === defaultId
    ? `skein stack rollback --with-data ${shellQuote(stack)}`
    : `skein stack rollback --with-data --checkpoint ${shortCheckpointId(id)} ${shellQuote(stack)}`
}

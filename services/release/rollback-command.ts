// The command that undoes a service's latest update. The console imports this.
import type { Service } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { STACK_LABEL } from '../project/compose-project.ts'
import { displayName } from '../kinds/object-names.ts'
import { shortCheckpointId } from '../data/checkpoint.ts'
import { referenceOf } from '../docker/images/reference.ts'
import { isRollback } from './update.ts'

/**
 * Files that a deploy has changed in a volume belong to the stack's revision, not to a spec. So
 * does an image that it gave to several services, which would otherwise run different releases.
 */
export function rollbackCommand(service: Service): string {
  const isOfStack = service.filesChangedAtMs || leavesSharedImage(service)
  const stack = isOfStack && service.spec?.annotations?.labels[STACK_LABEL]
  return stack
    ? `skein stack rollback ${shellQuote(stack)}`
    : `skein service rollback ${shellQuote(displayName(service))}`
}

function leavesSharedImage(service: Service): boolean {
  const { spec, workingSpec, previousSpec, sharedImage } = service
  const [current, earlier] = [spec, workingSpec ?? previousSpec].map(each =>
    referenceOf(each?.task?.container),
  )
  return current === sharedImage && earlier !== sharedImage && !isRollback(service)
}

/** @param defaultId the checkpoint that the command restores unless it names one */
export function dataRollbackCommand(stack: string, id: string, defaultId = ''): string {
  return id === defaultId
    ? `skein stack rollback --with-data ${shellQuote(stack)}`
    : `skein stack rollback --with-data --checkpoint ${shortCheckpointId(id)} ${shellQuote(stack)}`
}

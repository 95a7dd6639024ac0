// What the checkpoints of a service's stack mean for that service.
import type { Checkpoint, Service } from '../../proto/index.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { dataRollbackCommand } from '../../services/release/rollback-command.ts'
import type { Api } from '../connection.ts'

export interface ServiceCheckpoints {
  /** The command that undoes the service's failed release with its data, or ''. */
  readonly undo: string
  /** The checkpoint that a rollback with data is restoring. */
  readonly restoring?: Checkpoint | undefined
}

/** A stack may exist only as labels. */
const unlessNone = ignoreCodes('NotFound', 'FailedPrecondition', 'PermissionDenied')

export async function checkpointsOf(api: Api, service: Service): Promise<ServiceCheckpoints> {
  const name = service.spec?.annotations?.labels[STACK_LABEL]
  const listed = name && (await api.control.listCheckpoints({ name }).catch(unlessNone))
  if (!name || !listed) return { undo: '' }
  const id = listed.undoIds[service.id]
  return {
    undo: id ? dataRollbackCommand(name, id, listed.defaultId) : '',
    restoring: listed.checkpoints.find(({ restore }) => restore),
  }
}

import { findContainer } from '../../../manager/state/resolve-container.ts'
import type { Kind, ReadTx, Tables } from '../../../manager/state/store/types.ts'
import type { Task } from '../../../proto/index.ts'
import { DESCRIPTORS, KINDS } from '../../../services/kinds/descriptors.ts'
import { containerName, taskName } from '../../../services/task/task.ts'
import { hasCode } from '../../../runtime/errors.ts'
import type { AuditCall } from './audit.ts'

/**
 * Returns the name of the object that a call refers to by name, ID or ID prefix. The object's kind
 * is taken from the method or route name. Methods that mention no kind, such as `runJob`, refer to
 * services.
 */
export function objectName(tx: ReadTx, { action, object }: AuditCall): string | undefined {
  const words = action.toLowerCase()
  // The name in a create request is new. Do not resolve it, because it could match the ID prefix of
  // an existing object.
  if (object === '' || /create|build|images|deploystack/.test(words)) return undefined
  const kinds = KINDS.filter(kind => kind !== 'revision' && words.includes(kind))
  for (const kind of kinds.length > 0 ? kinds : (['service', 'task'] as const)) {
    try {
      if (kind !== 'container') return nameOf(kind, tx.resolve(kind, object))
      const { container, task } = findContainer(tx, object)
      return container ? nameOf(kind, container) : task && containerName(task)
    } catch (error) {
      if (!hasCode(error, 'NotFound', 'InvalidArgument')) throw error
    }
  }
  return undefined
}

export function nameOf<K extends Kind>(kind: K, object: Tables[K]): string {
  if (kind === 'task') return taskName(object as Task)
  return DESCRIPTORS[kind].nameOf(object) || object.id
}

// Commands that accept both services and containers try the service first. Any role can create a
// service without a stack prefix, so such a name must not hide another stack's container.
import type { Service } from '../../proto/index.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import { hasIdForm, identifies } from '../../services/kinds/id-reference.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { containerIdOf } from '../../services/task/target.ts'
import { taskName } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import { Failure } from '../failure.ts'

/**
 * @param reference the name of the service or of one of its slots
 * @throws Failure if it is also the ID of a task or container, or the name of another stack's
 * container
 */
export async function requireUnambiguousService(
  { control }: Api,
  service: Service,
  reference: string,
): Promise<void> {
  const { owner } = service
  const showsOwner =
    owner === '' || `${nameOf(service)}_`.toLowerCase().startsWith(`${owner.toLowerCase()}_`)
  if (showsOwner && !hasIdForm(reference)) return
  // A name such as `db` can be an ambiguous ID prefix by chance.
  const unlessUnknown =
    hasIdForm(reference) || reference.includes('.')
      ? ignoreCodes('NotFound')
      : ignoreCodes('NotFound', 'InvalidArgument')
  const request = { id: reference }
  const found = await control.getContainer(request).catch(unlessUnknown)
  const task = found?.task ?? (await control.getTask(request).catch(unlessUnknown))?.task
  if (!task) return
  const isId = [task.id, containerIdOf(task)].some(id => identifies(reference, id))
  const isName = nameOf(found?.container).toLowerCase() === reference.toLowerCase()
  if (!isId && (showsOwner || !isName || found?.container?.owner === owner)) return
  throw new Failure(`${reference} is ambiguous`, {
    why: [
      `${service.id}  service ${nameOf(service)} in stack ${owner}`,
      `${containerIdOf(task) || task.id}  container ${taskName(task)}`,
    ],
    next: ['specify one of these IDs'],
  })
}

import type { PastRevision } from '../../../proto/console.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { DocumentContext } from './documents/queue.ts'

/**
 * Lists the revisions of `['service', ID]` or `['stack', NAME]` with their changes, newest first.
 * @throws StatusError NotFound
 */
export async function listHistory(
  { control, run }: DocumentContext,
  [kind = '', name = '']: readonly string[],
): Promise<readonly PastRevision[]> {
  if (kind !== 'service' && kind !== 'stack')
    throw new StatusError('NotFound', `${kind} objects have no revision history`)
  const [history, { nodes }, { service }] = await Promise.all([
    kind === 'service' ? control.listRevisions({ id: name }) : control.listStackRevisions({ name }),
    control.listNodes({}),
    kind === 'service' ? control.getService({ id: name }) : { service: null },
  ])
  const hosts = new Map(nodes.map(({ id, description }) => [id, description?.hostname ?? id]))
  return run('describeRevisions', { ...history, hosts, service })
}

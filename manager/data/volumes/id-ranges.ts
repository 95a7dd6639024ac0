// Moves and restores keep the host IDs of files. On an engine that maps IDs differently, an
// application could not access its own data.
import type { Node, Task, Volume } from '../../../proto/index.ts'
import { fromBody, objectOf, textOf } from '../../../services/docker/containers/run-body.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { tasksThatUsed } from './users.ts'

/** Returns the reason why the volume's files would have other owners on `to`, or ''. */
export function idRangeObstacle(
  tx: ReadTx,
  volume: Volume,
  from: Node | undefined,
  to: Node,
): string {
  const [before, after] = [from, to].map(node => node?.description?.engine?.rootIds)
  if (!from || !before || !after || before === after || !rootIdsOf(tx, volume, from)) return ''
  return `the files of volume ${nameOf(volume)} would have the wrong owners, because a container's root user is ${before} on ${nodeName(from)} but ${after} on ${nodeName(to)}; give ${nodeName(to)} the same userns-remap setting and ranges in /etc/subuid and /etc/subgid`
}

/** See BackupOrder.root_ids. */
export function rootIdsOf(tx: ReadTx, volume: Volume, node: Node | undefined): string | undefined {
  const rootIds = node?.description?.engine?.rootIds
  if (!rootIds) return undefined
  const users = tasksThatUsed(tx, [nameOf(volume)], node.id)
  return users.length > 0 && users.every(usesHostIds) ? undefined : rootIds
}

function usesHostIds({ spec, engine }: Task): boolean {
  const mode = engine
    ? fromBody(engine.config, '', body => textOf(objectOf(body, 'HostConfig'), 'UsernsMode'))
    : spec?.container?.usernsMode
  return mode === 'host'
}

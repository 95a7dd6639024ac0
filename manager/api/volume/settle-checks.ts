// What settling a volume means for the workloads that use its other copies.
import type { Service, Task, Volume } from '../../../proto/index.ts'
import { volumeOfMount } from '../../../services/data/bound-volume.ts'
import { holdsDatabase, storedRecords } from '../../../services/data/databases.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { displayName, nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { isDesired, isPerNode, taskName } from '../../../services/task/task.ts'
import { needsForce } from '../../data/risks.ts'
import { serviceWithCopies } from '../../data/volumes/replica-copies.ts'
import { tasksUsing } from '../../data/volumes/users.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { hiddenNames } from '../usage.ts'

interface CopyUse {
  readonly text: string
  readonly isDatabase: boolean
}

/**
 * @param nodeIds the nodes whose copies will no longer be used
 * @returns warnings
 * @throws StatusError FailedPrecondition if a database would get a second writer or lose its writes
 */
export function checkOtherCopies(
  deps: ControlDeps,
  tx: ReadTx,
  volume: Volume,
  host: string,
  nodeIds: readonly string[],
  force = false,
): readonly string[] {
  const service = serviceWithCopies(tx, volume)
  const uses = [
    ...(service ? [replicaUse(tx, volume, service)] : []),
    ...nodeIds.flatMap(nodeId => runningUse(deps, tx, volume, nodeId) ?? []),
  ]
  const database = uses.find(({ isDatabase }) => isDatabase)
  if (database && !force)
    throw needsForce(
      database.text,
      `skein volume settle --force ${displayName(volume)} --node ${host}`,
    )
  return uses.map(({ text }) => text)
}

/** Settling takes all but one replica's data away, and makes them write to the same files. */
function replicaUse(tx: ReadTx, volume: Volume, service: Service): CopyUse {
  return {
    text: `the replicas of ${nameOf(service)} each have their own copy of volume ${displayName(volume)}, and would all write to the chosen one; unless they can safely share it, scale the service to 1`,
    isDatabase: isDatabaseOf(tx, volume, service.id, service.spec?.task),
  }
}

function runningUse(
  deps: ControlDeps,
  tx: ReadTx,
  volume: Volume,
  nodeId: string,
): CopyUse | undefined {
  const node = tx.get('node', nodeId)
  if (!node || !isEngineUp(node)) return undefined
  const tasks = tasksUsing(tx, nameOf(volume), nodeId).filter(it => isDesired(it) && !isPerNode(it))
  const database = tasks.find(it => isDatabaseOf(tx, volume, it.serviceId, it.spec))
  const task = database ?? tasks[0]
  if (!task) return undefined
  const user = hiddenNames(deps, tx).has(taskName(task)) ? 'another stack' : taskName(task)
  return {
    text: `${user} is using the copy of volume ${displayName(volume)} on node ${nodeName(node)}, so what it writes is left behind when it is replaced; stop its stack, scale its service to 0, or remove the container`,
    isDatabase: database !== undefined,
  }
}

function isDatabaseOf(
  tx: ReadTx,
  volume: Volume,
  serviceId: string,
  spec: Task['spec'] | undefined,
): boolean {
  const records = storedRecords(tx, serviceId)
  return (spec?.container?.mounts ?? []).some(
    mount => volumeOfMount(mount)?.name === nameOf(volume) && holdsDatabase(spec, mount, records),
  )
}

// A container that Compose recreates keeps its addresses, as on one engine. Compose creates the new
// container first, so both hold them until the old one is removed.
// @see docs/design/docker-api.md#containers
import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { COMPOSE_LABEL, COMPOSE_SERVICE_LABEL } from '../../../services/project/compose-project.ts'
import { hasProcess, isDesired, isStandalone } from '../../../services/task/task.ts'
import { hasStaticAddresses } from '../../../services/template/expand.ts'
import { addressesOf, holderOf, holdsAddresses } from '../../allocator/held-addresses.ts'
import { isOutdated } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Until the old container is gone, the new one's name starts with the old one's short ID. */
const TEMPORARY_NAME = /^([0-9a-f]{12})_/

/** Gives a new container's first task the addresses of the container that it replaces, if any. */
export function withReplacedAddresses(
  tx: ReadTx,
  container: StandaloneContainer,
  task: Task,
): Task {
  const replaced = replacedTask(tx, container)
  // Any manager may start the container later, so each must know that it shares its addresses.
  if (!replaced || tx.list('node').some(isOutdated)) return task
  // The ingress network is in neither spec. Proxies need the endpoints of both containers there.
  const networks = replaced.networks.filter(({ networkId }) => {
    const [before, after] = [replaced, task].map(({ spec }) =>
      spec?.networks.find(({ target }) => target === networkId),
    )
    // The file may have given a static address to another service.
    return before && after && !hasStaticAddresses(before)
  })
  return { ...task, networks, addressGroup: holderOf(replaced).group }
}

function replacedTask(tx: ReadTx, container: StandaloneContainer): Task | undefined {
  const shortId = TEMPORARY_NAME.exec(specName(container.spec))?.[1]
  const service = composeServiceOf(container)
  if (shortId === undefined || service === undefined) return undefined
  return tx
    .list('container')
    .filter(other => other.owner === container.owner && composeServiceOf(other) === service)
    .flatMap(({ taskId }) => tx.get('task', taskId) ?? [])
    .find(task => holdsAddresses(task) && task.status?.container?.containerId.startsWith(shortId))
}

function composeServiceOf({ spec }: StandaloneContainer): string | undefined {
  const labels = spec?.task?.container?.labels ?? {}
  const [project, service] = [labels[COMPOSE_LABEL], labels[COMPOSE_SERVICE_LABEL]]
  return project && service ? `${project}/${service}` : undefined
}

/** Returns the other containers that have one of the task's addresses, and run or can be started. */
export function addressRivals(tx: ReadTx, task: Task): readonly Task[] {
  return tx
    .list('task')
    .filter(
      other =>
        isStandalone(other) &&
        other.containerWorkloadId !== task.containerWorkloadId &&
        holdsAddresses(other) &&
        sharedNetworkIds(task, other).length > 0 &&
        (isDesired(other) || hasProcess(other) || isLostNode(tx.get('node', other.nodeId))),
    )
}

/** Returns the networks on which the two tasks have an address in common. */
export function sharedNetworkIds(task: Task, other: Task): readonly string[] {
  return task.networks.flatMap(own => {
    const theirs = other.networks.filter(it => it.networkId === own.networkId).flatMap(addressesOf)
    return addressesOf(own).some(address => theirs.includes(address)) ? own.networkId : []
  })
}

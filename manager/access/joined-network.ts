// A container that joins another container's network namespace can use its interfaces and its
// loopback listeners. That is harmless if the other container is in the same stack and has no host
// access.
import type { Service, StandaloneContainer, TaskSpec } from '../../proto/index.ts'
import { objectError } from '../../runtime/errors.ts'
import { fromBody, objectOf, textOf } from '../../services/docker/containers/run-body.ts'
import { JOINED_CONTAINER } from '../../services/permissions/docker-container.ts'
import { STANDALONE_CONTAINER_SPEC } from '../../services/permissions/specs.ts'
import { serviceOfMode } from '../../services/service/joined.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { hasPrefix, storedOwner } from '../state/owner.ts'
import { foldName } from '../state/store/kinds.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import { hasHostAccess, hostVolumes } from '../state/host-access.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

type OptionalTaskSpec = TaskSpec | null | undefined

/** Describes the host access that a task of `stack` gets from `network_mode: service:NAME`. */
export function joinedServiceAccess(
  tx: ReadTx,
  task: OptionalTaskSpec,
  stack: string,
): readonly string[] {
  return [...joinedNames(tx, [task])].flatMap(name => {
    const [service] = tx.byName('service', name)
    // A deploy writes its services one at a time, so a sibling may not exist yet.
    const isSibling = service ? storedOwner(service) === stack : hasPrefix(name, stack)
    if (!isSibling) return `network mode service:${name}`
    const isExposed = service && possibleSpecs(tx, service).some(each => exposesHost(tx, each))
    return isExposed ? `the network of service ${name}, which has or recently had host access` : []
  })
}

/** Like joinedServiceAccess(), for `container:ID`, which Docker Compose sends for `service:NAME`. */
export function joinedContainerAccess(
  tx: ReadTx,
  container: StandaloneContainer,
): readonly string[] {
  const mode = container.spec?.task?.container?.networkMode ?? ''
  if (serviceOfMode(mode) !== undefined) return [`network mode ${mode}`]
  const id = joinedContainerId(container)
  if (id === undefined) return []
  const other = tx
    .list('container')
    .find(({ taskId }) => tx.get('task', taskId)?.status?.container?.containerId === id)
  const isHarmless = other && storedOwner(other) === storedOwner(container) && isConfined(tx, other)
  return isHarmless ? [] : [`network mode container:${id}`]
}

/** Once a joined container is gone, the engine looks up its ID among the names of containers. */
export function containerNameAccess(
  tx: ReadTx,
  stored: StandaloneContainer | undefined,
  requested: StandaloneContainer,
): readonly string[] {
  const name = nameOf(requested)
  const isId = name !== nameOf(stored) && JOINED_CONTAINER.test(`container:${name}`)
  if (!isId) return []
  const isJoined = tx.list('container').some(each => joinedContainerId(each) === name)
  return isJoined || !isConfined(tx, requested)
    ? ['a name that has the form of a container ID']
    : []
}

/**
 * Records that a user without host access controls a joining service, and keeps the services that
 * it joins from gaining host access later.
 * @param isChanged whether the write changes what the service runs
 * @throws StatusError FailedPrecondition
 */
export function admitJoin(
  tx: ReadTx,
  user: Principal | undefined,
  requested: Service,
  isChanged: () => boolean,
): Service {
  const [task, stack] = [requested.spec?.task, storedOwner(requested)]
  if (user && !user.rights.allows('host', stack)) {
    if (joinedNames(tx, [task]).size === 0 || !isChanged()) return requested
    return { ...requested, confinedJoin: true }
  }
  if (!exposesHost(tx, task) && joinedServiceAccess(tx, task, stack).length === 0) return requested
  const name = nameOf(requested)
  const joiner = tx
    .list('service')
    .find(
      each =>
        each.confinedJoin &&
        storedOwner(each) === stack &&
        joinedNames(tx, possibleSpecs(tx, each)).has(foldName(name)),
    )
  if (joiner && isChanged())
    throw objectError(
      'FailedPrecondition',
      `service ${name}`,
      `its host access would extend to service ${nameOf(joiner)}, which a user without the "host" permission has joined to its network; remove ${nameOf(joiner)} first, and deploy it again if you trust it`,
    )
  return requested
}

/** Returns the services whose network the tasks join, directly or indirectly, in lowercase. */
function joinedNames(tx: ReadTx, tasks: readonly OptionalTaskSpec[]): ReadonlySet<string> {
  const namesIn = (specs: readonly OptionalTaskSpec[]): readonly string[] =>
    specs.flatMap(spec => serviceOfMode(spec?.container?.networkMode ?? '') ?? []).map(foldName)
  const names = new Set(namesIn(tasks))
  for (const name of names)
    for (const service of tx.byName('service', name))
      for (const next of namesIn(possibleSpecs(tx, service))) names.add(next)
  return names
}

/** Old tasks outlive an update, and an automatic rollback does not go through admission. */
function possibleSpecs(tx: ReadTx, service: Service): readonly OptionalTaskSpec[] {
  const live = tx.tasksOfService(service.id).filter(task => !isTerminal(observedState(task)))
  return [
    ...new Set([...retainedSpecs(service).map(spec => spec.task), ...live.map(task => task.spec)]),
  ]
}

/** Ignores the privileges of a VPN client, which apply only to its own network namespace. */
function exposesHost(tx: ReadTx, task: OptionalTaskSpec): boolean {
  if (!task?.container) return false
  const capAdd = task.container.capAdd.filter(name => !/^(?:CAP_)?NET_ADMIN$/i.test(name))
  const devices = task.container.devices.filter(({ pathOnHost }) => pathOnHost !== '/dev/net/tun')
  const rest = { ...task, logDriver: null, container: { ...task.container, capAdd, devices } }
  return hasHostAccess(tx, rest)
}

function joinedContainerId({ spec }: StandaloneContainer): string | undefined {
  const mode =
    spec &&
    fromBody(spec.engineConfig, '', body => textOf(objectOf(body, 'HostConfig'), 'NetworkMode'))
  return JOINED_CONTAINER.exec(mode ?? '')?.[1]
}

/** Whether the container has its own network namespace and no host access. */
function isConfined(tx: ReadTx, container: StandaloneContainer): boolean {
  const { spec } = container
  if (!spec || joinedContainerId(container) !== undefined) return false
  const { hostAccess, references } = STANDALONE_CONTAINER_SPEC
  return !hostAccess?.(spec).length && hostVolumes(tx, references?.(spec) ?? []).length === 0
}

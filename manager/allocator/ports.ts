import { objectError, StatusError } from '../../runtime/errors.ts'
import {
  type Port,
  PortProtocol,
  PublishMode,
  type Service,
  type ServiceSpec,
  type StandaloneContainer,
  type Task,
} from '../../proto/index.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import { PortSet, portsConflict } from '../../services/net/port.ts'
import { hasProcess, isActive } from '../../services/task/task.ts'
import { equal } from '../../runtime/equal.ts'
import { labelledStack, storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { skeinPorts, sshPorts } from './node-ports.ts'
import { hostPort } from '../../services/net/reserved-ports.ts'
import { proxyPorts } from '../../services/routes/settings.ts'

/** The range from which published ports are allocated dynamically. */
export const DYNAMIC_PORT_MIN = 30_000
export const DYNAMIC_PORT_MAX = 32_767
/** How long the ports of a starting container stay reserved without a response from the engine. */
const START_LIMIT_MS = 60_000

/** Whether the change that is being admitted takes a port away from a service. */
export type PortRelease = (service: Service, port: Port) => boolean

/**
 * Returns the reason why the ports in `spec` conflict with ports that are already published, or
 * undefined if there is no conflict. A routing mesh port conflicts with the same port of any other
 * service. Two host-mode ports do not conflict, because the scheduler puts their tasks on different
 * nodes.
 * @param serviceId the ID of the service that is being updated, or '' for a new service
 */
export function findPortConflict(
  tx: ReadTx,
  spec: ServiceSpec,
  serviceId: string,
  isReleased?: PortRelease,
): string | undefined {
  const ports = spec.endpoint?.ports ?? []
  if (ports.length === 0) return undefined
  const own = new PortSet()
  for (const port of ports) {
    if (own.has(port)) return `port '${port.published}' is published twice`
    own.add(port)
  }
  const conflict = conflictWithServices(tx, own, serviceId, other =>
    portsOf(other).filter(port => !isReleased?.(other, port)),
  )
  if (conflict) {
    const stack = labelledStack(spec.annotations)
    const isSibling = isReleased !== undefined && storedOwner(conflict.other) === stack
    return conflict.text + (isSibling ? '; if you renamed that service, deploy with --prune' : '')
  }
  for (const container of tx.list('container')) {
    const { spec: other, id, taskId } = container
    const port = other?.ports.find(each => own.has(each))
    if (port && holdsPorts(container, tx.get('task', taskId)))
      return `port '${port.published}' is already in use by container '${specName(other) || id}'`
  }
  return undefined
}

/**
 * Rejects ports that have been allocated to another service. Admission has already checked them,
 * but may have missed an automatic rollback that was being committed concurrently.
 * @throws StatusError FailedPrecondition, with the other service in the message
 */
export function checkUnallocated(tx: ReadTx, ports: readonly Port[], serviceId: string): void {
  const service = tx.get('service', serviceId)
  if (ports.length === 0 || service?.retiring) return
  // A rollout that is held still asks for the ports that the service has given away.
  const moving = new PortSet(service?.movingPorts.flatMap(({ port }) => port ?? []) ?? [])
  const own = new PortSet(ports.filter(port => !moving.has(port)))
  const allocated = ({ endpoint }: Service): readonly Port[] => endpoint?.ports ?? []
  const conflict = conflictWithServices(tx, own, serviceId, allocated)
  if (conflict) throw new StatusError('FailedPrecondition', conflict.text)
}

function conflictWithServices(
  tx: ReadTx,
  own: PortSet,
  serviceId: string,
  held: (service: Service) => readonly Port[],
): { readonly other: Service; readonly text: string } | undefined {
  for (const other of tx.list('service')) {
    if (other.id === serviceId || other.retiring) continue
    for (const port of held(other)) {
      const mine = own.find(port)
      if (!mine || (mine.mode === PublishMode.HOST && port.mode === PublishMode.HOST)) continue
      const isMoving = other.movingPorts.some(
        it => it.successorId === serviceId && it.port && portsConflict(it.port, port),
      )
      if (isMoving) continue
      const name = nameOf(other)
      const mode = port.mode === PublishMode.HOST ? 'a host-published' : 'an ingress'
      const text = `port '${port.published}' is already in use by service '${name}' (${other.id}) as ${mode} port`
      return { other, text }
    }
  }
  return undefined
}

/**
 * Whether a standalone container is occupying its published ports. As in Docker Engine, a container
 * occupies them from the time it starts until it exits.
 * @param nowMs wall-clock time, used to expire the reservation of a container that failed to start.
 * By default, reservations do not expire.
 */
export function holdsPorts(
  { portsTakenAtMs }: Pick<StandaloneContainer, 'portsTakenAtMs'>,
  task: Task | undefined,
  nowMs = 0,
): boolean {
  if (!task || !isActive(task)) return false
  // A container that is rescheduled from a lost node starts as soon as its task reaches the new
  // node.
  const isMoved = task.engine?.start === true && (task.status?.container?.state ?? '') === ''
  const isStarting = portsTakenAtMs > 0 && nowMs - portsTakenAtMs < START_LIMIT_MS
  return hasProcess(task) || isMoved || isStarting
}

/** The ports that dynamic port allocation must avoid. */
export interface UnavailablePorts {
  readonly taken: PortSet
  /**
   * Ports that are published only on request: those of the proxy and SSH, and those of specs that
   * a service may roll back to.
   */
  readonly kept: PortSet
}

/** @param serviceId the service whose ports are ignored, or '' for a container */
export function unavailablePorts(tx: ReadTx, serviceId: string): UnavailablePorts {
  const services = tx.list('service').filter(({ id }) => id !== serviceId)
  const containers = tx.list('container').flatMap(({ spec }) => spec?.ports ?? [])
  const former = services.flatMap(({ endpoint, watch }) => [
    ...(endpoint?.formerPorts ?? []),
    ...(watch?.workingPorts ?? []),
  ])
  const proxy = Object.values(proxyPorts(tx.list('cluster')[0])).map(port => hostPort(port))
  return {
    taken: new PortSet([...portsOfServices(tx, serviceId), ...containers, ...skeinPorts(tx)]),
    kept: new PortSet([...former, ...proxy, ...sshPorts(tx)]),
  }
}

/** Returns the ports that services have published. @param exceptId the ID of a service to skip */
export function portsOfServices(tx: ReadTx, exceptId: string): readonly Port[] {
  return tx
    .list('service')
    .filter(({ id }) => id !== exceptId)
    .flatMap(portsOf)
}

/** Returns the ports that the service no longer declares, but still serves. */
export function keptPorts({ movingPorts }: Service): readonly Port[] {
  return movingPorts.flatMap(({ port, handedOver }) => (port && !handedOver ? port : []))
}

/** Returns the service's allocated ports, together with those in its spec and those that it passes on. */
function portsOf({ endpoint, spec, movingPorts }: Service): readonly Port[] {
  const moving = movingPorts.flatMap(({ port }) => port ?? [])
  return [...(endpoint?.ports ?? []), ...(spec?.endpoint?.ports ?? []), ...moving]
}

/**
 * Allocates numbers for the published ports that the spec leaves unspecified. Previously allocated
 * numbers are preserved across spec changes. Unspecified host-mode ports are left for the engine to
 * choose.
 * @param before the service's previous ports, most recent first
 * @throws StatusError ResourceExhausted if the range is exhausted
 */
export function resolvePorts(
  wanted: readonly Port[],
  before: readonly Port[],
  { taken, kept }: UnavailablePorts,
): readonly Port[] {
  const own = new PortSet(wanted)
  const isFree = (port: Port): boolean => !taken.has(port) && !own.has(port)
  const isOpen = (port: Port): boolean => port.published === 0 && port.mode !== PublishMode.HOST
  const left = before.filter(({ published }) => isDynamic(published))
  const chosen = [...wanted]
  const stay = (isSame: (old: Port, port: Port) => boolean): void => {
    for (const [at, port] of chosen.entries()) {
      if (!isOpen(port)) continue
      const found = left.findIndex(
        old => isSame(old, port) && isFree({ ...port, published: old.published }),
      )
      const [old] = found === -1 ? [] : left.splice(found, 1)
      if (old === undefined) continue
      chosen[at] = { ...port, published: old.published }
      own.add(chosen[at])
    }
  }
  // Restore all previous port allocations first, so that a new port cannot be assigned a number
  // that is already in use.
  stay((old, port) => equal({ ...old, published: 0 }, port))
  stay((old, port) => old.target === port.target && old.protocol === port.protocol)
  // A released port is not reused immediately, so that its remaining clients do not connect to the
  // wrong target.
  const former = new PortSet(left)
  const isUnclaimed = (port: Port): boolean => isFree(port) && !kept.has(port) && !former.has(port)
  return chosen.map(port => {
    if (!isOpen(port)) return port
    const made = { ...port, published: lowestFree(port, isUnclaimed) }
    own.add(made)
    return made
  })
}

/** Returns the first of the published ports that the proxy listens on. */
export function proxyPortAmong(tx: ReadTx, ports: readonly Port[]): number | undefined {
  if (ports.length === 0) return undefined
  const { httpPort, httpsPort } = proxyPorts(tx.list('cluster')[0])
  return ports.find(
    ({ protocol, published }) =>
      protocol === PortProtocol.TCP && (published === httpPort || published === httpsPort),
  )?.published
}

/** Whether the port is in the dynamic allocation range. */
export function isDynamic(published: number): boolean {
  return published >= DYNAMIC_PORT_MIN && published <= DYNAMIC_PORT_MAX
}

function lowestFree(port: Port, isFree: (port: Port) => boolean): number {
  for (let published = DYNAMIC_PORT_MIN; published <= DYNAMIC_PORT_MAX; published++)
    if (isFree({ ...port, published })) return published
  throw new StatusError(
    'ResourceExhausted',
    `no free port between ${DYNAMIC_PORT_MIN} and ${DYNAMIC_PORT_MAX}`,
  )
}

/** @throws StatusError InvalidArgument if another service already publishes one of the ports */
export function checkPorts(
  tx: ReadTx,
  spec: ServiceSpec,
  serviceId: string,
  isReleased?: PortRelease,
): void {
  const conflict = findPortConflict(tx, spec, serviceId, isReleased)
  if (conflict !== undefined) {
    throw objectError('InvalidArgument', `service ${specName(spec)}`, conflict)
  }
}

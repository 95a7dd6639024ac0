// The ports on which a task should listen, and what its agent has reported about them.
import {
  type Listeners,
  PortProtocol,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { publishedTargets } from '../routes/address.ts'
import { isDesired, isJobTask, observedState } from './task.ts'
import { watchConfig } from '../release/working-revision.ts'

const LIMIT_MS = 120_000
/** How long ports that the spec does not declare may delay a task's readiness. */
export const UNDECLARED_PORTS_MS = 30_000
/** How long published ports that no earlier task has declared may delay a task's readiness. */
export const UNTRIED_PORTS_MS = 10_000
/** Among more UDP ports than this, consecutive ones are taken to open on demand, as for RTP. */
const FIXED_UDP_PORTS_MAX = 8

/** Whether a runtime has its own network stack, whose sockets an agent cannot see. */
export function isSandbox(runtime: string): boolean {
  return /runsc|gvisor|kata|krun|firecracker/.test(runtime)
}

/** Returns the container ports of a task's routes, without those that cannot be determined. */
export function routedPorts(routePorts: readonly number[], exposed: readonly number[]): number[] {
  return routePorts.flatMap(port => port || (exposed.length === 1 ? exposed : []))
}

export function publishedTcpPorts({ endpoint }: Task): readonly number[] {
  return [...new Set(publishedTargets(endpoint?.spec?.ports ?? []))]
}

export function isReachedOnlyByName({ routePorts, endpoint }: Task): boolean {
  return routePorts.length === 0 && !endpoint?.spec?.ports.length
}

/**
 * Returns the published UDP ports that show whether a task is ready, such as "53/udp". If a port is
 * also published for TCP, that protocol shows it, and UDP may be optional, as it is for HTTP/3.
 */
export function surveyedUdpSockets(task: Task): readonly string[] {
  const udp = task.endpoint?.spec?.ports.filter(({ protocol }) => protocol === PortProtocol.UDP)
  const ports = new Set(udp?.map(({ target }) => target))
  const tcp = new Set(publishedTcpPorts(task))
  const isOnDemand = (port: number): boolean =>
    ports.size > FIXED_UDP_PORTS_MAX && (ports.has(port - 1) || ports.has(port + 1))
  return [...ports].filter(port => !tcp.has(port) && !isOnDemand(port)).map(port => `${port}/udp`)
}

/** Whether a task would be RUNNING if it listened on its ports. */
export function awaitsPorts(task: Pick<Task, 'status'>): boolean {
  const { state, reason } = task.status ?? {}
  return state === TaskState.STARTING && (reason === 'awaiting-port' || reason === 'not-listening')
}

/** Returns how long a task may take to open a port on which its predecessor listened. */
export function listenLimitMs(service: Service): number {
  return Math.max(
    LIMIT_MS,
    service.spec?.update?.monitorMs ?? 0,
    watchConfig(service)?.monitorMs ?? 0,
  )
}

/** Whether a new version has not opened its ports in time, although the previous version listened. */
export function hasFailedToListen({ status }: Task): boolean {
  return status?.state === TaskState.STARTING && status.reason === 'not-listening'
}

/** The first task of a service becomes RUNNING in the end, even if its port stays closed. */
export function listens(task: Task): boolean {
  const { listeners, exposedPorts = [] } = task.status?.container ?? {}
  const isOpen = (port: number): boolean => !listeners || listeners.ports.includes(port)
  const [routed, published] = [routedPorts(task.routePorts, exposedPorts), publishedTcpPorts(task)]
  if (task.routePorts.length > 0)
    return routed.length === task.routePorts.length && routed.every(isOpen)
  return published.length === 0 || published.some(isOpen)
}

/**
 * Whether a running task listens on none of its published ports, including those for UDP. The state
 * of a route covers a task that has routes.
 */
export function servesNoPublishedPort(task: Task): boolean {
  if (!isDesired(task) || observedState(task) !== TaskState.RUNNING || isJobTask(task)) return false
  const hasUdp = Boolean(task.status?.container?.sockets?.names.length)
  return task.routePorts.length === 0 && !hasUdp && !listens(task)
}

/** Says which ports are closed in a task for which listens() is false. */
export function silenceText(task: Task): string {
  const { listeners, exposedPorts = [] } = task.status?.container ?? {}
  const { routePorts } = task
  const declared =
    routePorts.length > 0 ? routedPorts(routePorts, exposedPorts) : publishedTcpPorts(task)
  const closed = declared.filter(port => !listeners?.ports.includes(port))
  return listeners && closed.length > 0
    ? closedPortsText(closed, listeners)
    : 'a route has no port, and the image does not expose exactly one'
}

export function closedPortsText(closed: readonly number[], listeners: Listeners): string {
  const local = closed.filter(port => listeners.loopbackPorts.includes(port))
  if (local.length > 0)
    return `the container listens on ${portsText(local)} only at localhost; make it listen on 0.0.0.0`
  return `nothing listens on ${portsText(closed)}; the container listens on ${portsText(listeners.ports)}`
}

export function portsText(ports: readonly number[]): string {
  if (ports.length === 0) return 'no TCP port'
  return `${ports.length === 1 ? 'port' : 'ports'} ${namesText(ports.map(String))}`
}

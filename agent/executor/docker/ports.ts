import { type Port, PublishMode, type Task } from '../../../proto/index.ts'
import { protocolName } from '../../../services/format/ports.ts'
import { isSandbox } from '../../../services/task/listening.ts'
import type { PortBody } from './body.ts'
import type { ContainerInspectData } from './adapter.ts'
import type { Processes } from './processes.ts'

/** Returns all ports that the task publishes, with their allocated port numbers. */
export function publishedPorts(task: Task): readonly Port[] {
  return task.endpoint?.ports ?? []
}

/** Returns an entry such as `80/tcp` for each published port. */
export function exposedPorts(task: Task): Record<string, object> {
  return Object.fromEntries(publishedPorts(task).map(port => [portKey(port), {}]))
}

/**
 * Returns the TCP ports that the container of a routed task exposes, from which the managers choose
 * a route's default port. The engine includes the ports of the image.
 */
export function routablePorts(
  task: Task,
  { Config }: { readonly Config: { readonly ExposedPorts?: object | null } },
): readonly number[] {
  if (task.routePorts.length === 0) return []
  return Object.keys(Config.ExposedPorts ?? {})
    .flatMap(key => /^(\d+)(?:\/tcp)?$/.exec(key)?.[1] ?? [])
    .map(Number)
    .toSorted((a, b) => a - b)
}

/**
 * Returns the ports that the engine binds on the node, which are the ports in `host` mode. The
 * scheduler never places two tasks with the same host port on one node. All other published ports
 * are opened on every node by Skein's packet filter.
 */
export function portBindings(task: Task): Record<string, readonly PortBody[]> {
  const bindings: Record<string, PortBody[]> = {}
  for (const port of publishedPorts(task)) {
    if (port.mode !== PublishMode.HOST) continue
    const hostPort = port.published === 0 ? '' : String(port.published)
    ;(bindings[portKey(port)] ??= []).push({ HostIp: port.hostIp, HostPort: hostPort })
  }
  return bindings
}

/**
 * Returns the task's host-mode ports that the engine has bound. If the spec requested no specific
 * host port, the result contains the port that the engine chose. The engine lists all bindings of a
 * container port together, including IPv6 bindings.
 */
export function boundPorts(
  task: Task,
  engine: Readonly<Record<string, readonly PortBody[] | null>>,
): readonly Port[] {
  const ports = publishedPorts(task).filter(port => port.mode === PublishMode.HOST)
  const taken = new Set(ports.map(port => `${portKey(port)} ${port.published}`))
  return ports.flatMap(port => {
    const bound = (engine[portKey(port)] ?? []).map(({ HostPort: number }) => Number(number))
    if (port.published !== 0) return bound.includes(port.published) ? [port] : []
    const chosen = bound.find(number => !taken.has(`${portKey(port)} ${number}`))
    if (chosen === undefined) return []
    taken.add(`${portKey(port)} ${chosen}`)
    return [{ ...port, published: chosen }]
  })
}

/** Whether /proc lists the sockets of a running container, and not those of the host. */
export function hasVisibleSockets(
  { Id, State, HostConfig }: ContainerInspectData,
  processes: Pick<Processes, 'isRunning'>,
): boolean {
  if (HostConfig.NetworkMode === 'host' || isSandbox(HostConfig.Runtime ?? '')) return false
  return State.Running && processes.isRunning(State.Pid, Id)
}

function portKey(port: Port): string {
  return `${port.target}/${protocolName(port.protocol)}`
}

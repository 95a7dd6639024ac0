import { PublishMode, type Task } from '../../proto/index.ts'
import { portKey } from './port.ts'

const NO_PORTS: readonly string[] = []

/**
 * Returns the task's `host` mode ports, which the node's engine binds. All other published ports
 * are open on every node.
 */
export function boundPorts(task: Task): readonly string[] {
  const ports = task.endpoint?.ports.length ? task.endpoint.ports : task.endpoint?.spec?.ports
  if (ports === undefined || ports.length === 0) return NO_PORTS
  return ports.filter(port => port.mode === PublishMode.HOST && port.published !== 0).map(portKey)
}

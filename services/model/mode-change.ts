// A stack deploy can change a service's mode. The service then has tasks of two modes for a while.
// @see docs/design/replacement.md#a-change-of-mode
import { PublishMode, type Service, type ServiceSpec, type Task } from '../../proto/index.ts'
import { hasKeptVolumes } from './kept-volumes.ts'
import { exclusiveReason } from './overlap.ts'
import { portsConflict } from './port.ts'
import { isOnHostNetwork } from './task-shutdown.ts'

/**
 * Returns why the service's new tasks must wait until all tasks of its former mode have stopped, or
 * '' if they can overlap. No slot connects the two, so any pair of them may be on the same node.
 */
export function modeConflict(
  service: Service,
  former: Pick<Task, 'spec'> & { readonly endpoint: ServiceSpec['endpoint'] },
): string {
  const { spec } = service
  const exclusive = exclusiveReason(spec) || exclusiveReason(spec, former.spec)
  if (exclusive !== '') return exclusive
  if (hasKeptVolumes(service)) return 'only one task at a time may write to its anonymous volumes'
  if (isOnHostNetwork(former.spec) && isOnHostNetwork(spec?.task ?? null))
    return "its tasks use the host's network"
  const { devices = [], deviceRequests = [] } = spec?.task?.container ?? {}
  if (devices.length + deviceRequests.length > 0) return "its tasks use the host's devices"
  const shared = spec?.endpoint?.ports.find(
    port =>
      port.mode === PublishMode.HOST &&
      port.published > 0 &&
      former.endpoint?.ports.some(old => old.mode === PublishMode.HOST && portsConflict(old, port)),
  )
  return shared ? `only one task on a node can use host port ${shared.published}` : ''
}

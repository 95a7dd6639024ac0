// A stack deploy can change a service's mode. The service then has tasks of two modes for a while.
// @see docs/design/replacement.md#a-change-of-mode
import { PublishMode, type Service, type ServiceSpec, type Task, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { hasStaticAddresses } from '../template/expand.ts'
import { hasExclusiveVolume } from '../data/fencing.ts'
import { joinedService } from '../service/joined.ts'
import { hasKeptVolumes } from '../data/kept-volumes.ts'
import { exclusiveReason, needsRoomOf } from '../task/overlap.ts'
import { portsConflict } from '../net/port.ts'
import { isGlobal, isJob } from '../service/service.ts'
import { isOnHostNetwork } from '../task/shutdown.ts'
import { isJobTask } from '../task/task.ts'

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

/**
 * Whether a new task has to wait only for the former task on its own node, so that the members of a
 * group can change their mode one at a time.
 */
export function changesByNode({ spec }: Service, former: readonly Task[]): boolean {
  if (!spec || isJob(spec) || former.some(isJobTask)) return false
  const isExclusive = [spec.task, ...former.map(task => task.spec)].some(
    task =>
      hasExclusiveVolume({ spec: task }) ||
      task?.networks.some(hasStaticAddresses) ||
      joinedService(task?.container) !== undefined,
  )
  // A replica that needs a former task's room has no node until that task has stopped.
  const endpoint = make(v1.Endpoint, { spec: spec.endpoint })
  const needsRoom = former.some(task => needsRoomOf(task, { spec: spec.task, endpoint }))
  return !isExclusive && (isGlobal(spec) || !needsRoom)
}

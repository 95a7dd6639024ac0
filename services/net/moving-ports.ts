// A task need not be replaced because a port of the mesh passes from its service to another one.
// Nodes bind such a port, so the container is the same with or without it.
// @see docs/design/handover.md#ports
import { make } from '../../proto/codec.ts'
import { type EndpointSpec, type Port, PublishMode, type Service, v1 } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { portsConflict } from './port.ts'

/** Whether `have` is the endpoint of the service's spec, apart from the ports that are leaving. */
export function matchesEndpoint(have: EndpointSpec | null, service: Service): boolean {
  const want = service.spec?.endpoint ?? null
  if (equal(have, want)) return true
  if (!have || service.movingPorts.length === 0) return false
  const ports = have.ports.filter(port => !isLeavingPort(port, service))
  return equal({ ...have, ports }, want ?? make(v1.EndpointSpec, {}))
}

/** Whether it is a port of the mesh that the service is passing on, and no longer declares. */
export function isLeavingPort(port: Port, { spec, movingPorts }: Service): boolean {
  const meets = (other: Port | null): boolean => other !== null && portsConflict(port, other)
  return (
    port.mode !== PublishMode.HOST &&
    movingPorts.some(moving => meets(moving.port)) &&
    !spec?.endpoint?.ports.some(meets)
  )
}

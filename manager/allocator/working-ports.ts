// The published ports of a service's working revision. They are not reserved, and a port that
// another workload takes is given up for good.
// @see docs/design/handover.md
import { make } from '../../proto/codec.ts'
import { type Port, type Service, v1 } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { hasSameTasks } from '../../services/release/same-tasks.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isMeshPort } from './ingress.ts'
import { findPortConflict, proxyPortAmong } from './ports.ts'
import { portsConflict } from '../../services/net/port.ts'

/** Returns RevisionWatch.working_ports for a service that is being allocated `ports`. */
export function workingPortsOf(
  tx: ReadTx,
  service: Service,
  ports: readonly Port[],
): readonly Port[] {
  const { watch, workingSpec, endpoint, spec, previousSpec } = service
  if (!watch || !workingSpec || !endpoint) return []
  const before = endpoint.ports
  const isReplaced = equal(endpoint.spec, workingSpec.endpoint) && !equal(before, ports)
  const onlyRemoves =
    ports.length < before.length &&
    ports.every(port => before.some(each => equal(each, port))) &&
    hasSameTasks(previousSpec && { ...previousSpec, endpoint: spec?.endpoint ?? null }, spec)
  const isWithdrawn = (port: Port): boolean => {
    const meets = (other: Port): boolean => portsConflict(port, other)
    return onlyRemoves && before.some(meets) && !ports.some(meets)
  }
  return (isReplaced ? before : watch.workingPorts).filter(
    port => isMeshPort(port) && !isWithdrawn(port) && isFree(tx, service, port),
  )
}

/** Returns the ports for a new task of the working revision. */
export function portsOfWorkingTask(tx: ReadTx, service: Service): readonly Port[] {
  const mesh = service.watch?.workingPorts ?? []
  const declared = service.workingSpec?.endpoint?.ports ?? []
  const others = declared.filter(port =>
    isMeshPort(port)
      ? port.published > 0 && !mesh.some(each => portsConflict(port, each))
      : isFree(tx, service, port),
  )
  return [...mesh, ...others]
}

function isFree(tx: ReadTx, { id }: Service, port: Port): boolean {
  const isForProxy =
    proxyPortAmong(tx, [port]) !== undefined &&
    [...tx.list('service'), ...tx.list('container')].some(
      other => other.id !== id && other.spec?.routes.length,
    )
  return (
    !isForProxy && !findPortConflict(tx, make(v1.ServiceSpec, { endpoint: { ports: [port] } }), id)
  )
}

// Admission of published ports (see docs/reference/ports.md#reserved-ports).
import {
  type Port,
  PublishMode,
  type Service,
  type StandaloneContainer,
} from '../../proto/index.ts'
import { objectError } from '../../runtime/errors.ts'
import { ALL_STACKS } from '../../services/permissions/permissions.ts'
import { bindsAllAddresses, portKey, PortSet } from '../../services/net/port.ts'
import { DNS_PORT, reservedPortProblem } from '../../services/net/reserved-ports.ts'
import { skeinPorts, sshPorts } from '../allocator/node-ports.ts'
import { portsOfWorkingTask } from '../allocator/working-ports.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import { permissionDenied } from './require.ts'
import { proxyPortAmong } from '../allocator/ports.ts'

type Publisher = Service | StandaloneContainer

/**
 * Checks the ports that a workload gains. It can keep a port that it already has, perhaps from an
 * administrator. Nodes do not serve such a port if Skein needs it.
 * @throws StatusError InvalidArgument or PermissionDenied
 */
export function requirePublishablePorts(
  tx: ReadTx,
  user: Principal | undefined,
  stored: Publisher | undefined,
  requested: Publisher,
  what: string,
): void {
  const keyOf = (port: Port): string => `${port.mode} ${port.hostIp} ${portKey(port)}`
  const kept = new Set(portsOf(stored).map(keyOf))
  const gained = portsOf(requested).filter(port => !kept.has(keyOf(port)))
  if (gained.length === 0) return
  const problem = reservedPortProblem(gained, skeinPorts(tx))
  if (problem) throw objectError('InvalidArgument', what, `${problem}; publish another port`)

  if (!user) return
  requireNoWorkingPort(tx, user, gained, what)
  const owner = storedOwner(requested)
  if (user.rights.allows('host', owner)) return
  const deny = (port: number, hint: string): never => {
    throw permissionDenied(user, 'host', `${what}: publishing port ${port}`, owner, hint)
  }
  const ssh = new PortSet(sshPorts(tx))
  for (const port of gained) {
    if (ssh.has(port)) deny(port.published, 'hosts use it for SSH, so publish another port')
    if (port.published === DNS_PORT && (port.mode === PublishMode.HOST || !bindsAllAddresses(port)))
      deny(
        DNS_PORT,
        "it could receive other stacks' DNS queries, so publish it in ingress mode without a host address",
      )
  }
  const proxyPort = proxyPortAmong(tx, gained)
  if (proxyPort !== undefined && !user.rights.allowsAnyDomain(ALL_STACKS))
    deny(proxyPort, 'the routes of all stacks need it, so use a route or publish another port')
}

/** A working revision's port yields to any claim, so only its stack's users may claim it. */
function requireNoWorkingPort(
  tx: ReadTx,
  user: Principal,
  gained: readonly Port[],
  what: string,
): void {
  const working = new PortSet(
    tx
      .list('service')
      .filter(service => service.watch && !user.rights.allows('deploy', storedOwner(service)))
      .flatMap(service => portsOfWorkingTask(tx, service)),
  )
  const taken = gained.find(port => working.has(port))
  if (taken)
    throw objectError(
      'PermissionDenied',
      what,
      `another stack still serves port ${portKey(taken)}, or may roll back to it; publish another port, or try again after that stack's update has worked`,
    )
}

function portsOf(workload: Publisher | undefined): readonly Port[] {
  const spec = workload?.spec
  return (spec && ('engineConfig' in spec ? spec.ports : spec.endpoint?.ports)) ?? []
}

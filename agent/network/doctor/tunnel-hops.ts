import type { PathHop } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { RemoteEndpoint } from '../plan/plan.ts'
import { WIREGUARD_DEVICE } from '../wireguard/config.ts'
import { tunnelledNow } from '../wireguard/routes.ts'
import { hop, type PathContext } from './hop.ts'
import { WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'

/**
 * Traces the path to a task on another node when VXLAN is not used: the route into the WireGuard
 * tunnel, and the peer that owns the address.
 */
export async function tunnelHops(
  context: PathContext,
  { address, via }: RemoteEndpoint,
): Promise<readonly PathHop[]> {
  const isRouted = tunnelledNow(context.kernel.routes).includes(address)
  const wrong = await peerProblem(context, address, via).catch(messageOf)
  return [
    hop(
      'route',
      `${address} is routed through ${WIREGUARD_DEVICE}`,
      isRouted ? '' : 'the route is missing',
    ),
    hop('tunnel', `WireGuard to ${via}, UDP ${WIREGUARD_PORT}`, wrong),
  ]
}

/** @throws StatusError when the tunnel does not exist */
async function peerProblem({ deps }: PathContext, address: string, via: string): Promise<string> {
  const { peers } = await deps.tunnel.state()
  const peer = [...peers.values()].find(({ allowed }) => allowed.includes(`${address}/32`))
  if (peer === undefined) return 'no WireGuard peer has this address in its allowed IPs'
  return peer.allowed.includes(`${via}/32`)
    ? ''
    : `traffic would be sent to the wrong peer, ${peer.allowed[0]}`
}

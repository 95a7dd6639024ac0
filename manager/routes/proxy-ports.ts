// The proxy's ports are either routed or published. The packet filter would take a published port
// away from the proxy, which runs as long as any route exists.
import type { Port } from '../../proto/index.ts'
import { holdsPorts, proxyPortAmong } from '../allocator/ports.ts'
import type { ReadTx } from '../state/store/types.ts'
import { allClaims, areRivals, hasRoutes, type RouteClaim } from './claims.ts'
import { StatusError } from '../../runtime/errors.ts'

/** Detects conflicts between routes and published ports. */
export class ProxyPortConflicts {
  readonly #tx: ReadTx
  readonly #routed: readonly RouteClaim[]
  readonly #publishers: readonly { readonly claim: RouteClaim; readonly port: number }[]

  constructor(tx: ReadTx, claims: readonly RouteClaim[]) {
    this.#tx = tx
    this.#routed = claims.filter(hasRoutes)
    this.#publishers = claims.flatMap(claim => {
      const port = proxyPortAmong(tx, [...claim.ports, ...claim.heldPorts])
      return port !== undefined && isPublishing(tx, claim) ? [{ claim, port }] : []
    })
  }

  /** Returns why the workload cannot have both its routes and its ports, or undefined if it can. */
  find(claim: RouteClaim): string | undefined {
    const isRouted = claim.routes.length > 0
    const port = proxyPortAmong(this.#tx, claim.ports)
    if (port !== undefined) {
      const routed = isRouted ? claim : this.#routed.find(other => areRivals(claim, other))
      return routed && portInUse(port, routed)
    }
    const other = isRouted ? this.#publishers.find(each => areRivals(claim, each.claim)) : undefined
    if (!other) return undefined
    const { kind, name } = other.claim
    return `routes require port ${other.port}, which ${kind} ${name} publishes; replace that port with a route, or move the proxy to other ports with: skein proxy update --http-port PORT --https-port PORT`
  }
}

/** @throws StatusError AlreadyExists if a starting container would take a port from the proxy */
export function requireNoProxyPort(tx: ReadTx, ports: readonly Port[]): void {
  const port = proxyPortAmong(tx, ports)
  if (port === undefined) return
  const routed = allClaims(tx).find(hasRoutes)
  if (routed) throw new StatusError('AlreadyExists', portInUse(port, routed))
}

function portInUse(port: number, { kind, name }: RouteClaim): string {
  return `port ${port} cannot be published, because the proxy listens on it while routes exist (${kind} ${name} has one); use a route instead, or publish another port`
}

export function isPublishing(tx: ReadTx, { kind, id }: RouteClaim): boolean {
  const container = kind === 'container' ? tx.get(kind, id) : undefined
  return !container || holdsPorts(container, tx.get('task', container.taskId))
}

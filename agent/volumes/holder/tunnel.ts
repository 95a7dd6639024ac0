// restic cannot verify node certificates, so it reaches the node that stores the backups through a
// loopback port, which the agent forwards over mutual TLS.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { RepositoryLink, VolumeOrder } from '../../../proto/index.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { type HolderDeps, heldPath } from './repositories.ts'
import { REST_USER } from './rest-server.ts'

/** Maximum number of connections per tunnel. restic opens five, plus one for locks. */
const MAX_CONNECTIONS = 32

type TunnelDeps = Pick<HolderDeps, 'links' | 'heldDir'>
/** Returns the address at which restic can reach a repository that is stored on a cluster node. */
export type OpenLink = (link: RepositoryLink) => Promise<string>

/** Runs `work`, then closes any tunnels that it opened. */
export async function withTunnels<T>(
  deps: TunnelDeps,
  work: (open: OpenLink) => Promise<T>,
): Promise<T> {
  const closing = new AbortController()
  try {
    return await work(async link =>
      link.address === '' ? heldPath(deps, link.volumeId) : openTunnel(deps, link, closing.signal),
    )
  } finally {
    closing.abort()
  }
}

/**
 * Returns a copy of the volume request in which the repository name `cluster` is replaced by an
 * address that restic can use.
 */
export async function linkedOrder(order: VolumeOrder, open: OpenLink): Promise<VolumeOrder> {
  if (order.kind === 'backup')
    return { ...order, backup: await linked(order.backup, 'backup', open) }
  if (order.kind === 'list') return { ...order, list: await linked(order.list, 'backup', open) }
  if (order.kind === 'restore')
    return { ...order, restore: await linked(order.restore, 'restore', open) }
  if (order.kind === 'measure')
    return { ...order, measure: await linked(order.measure, 'restore', open) }
  if (order.kind !== 'backupSet') return order
  const members = []
  for (const member of order.backupSet.members)
    members.push({ ...member, order: member.order && (await linked(member.order, 'backup', open)) })
  return { ...order, backupSet: { ...order.backupSet, members } }
}

async function linked<
  Key extends string,
  Order extends Readonly<Record<Key, object | null>> & { readonly link: RepositoryLink | null },
>(order: Order, key: Key, open: OpenLink): Promise<Order> {
  if (!order.link) return order
  return { ...order, [key]: { ...order[key], repository: await open(order.link) } }
}

/** @throws StatusError Unavailable if the tunnel cannot be opened */
async function openTunnel(
  { links }: TunnelDeps,
  link: RepositoryLink,
  signal: AbortSignal,
): Promise<string> {
  // Test the connection first. restic would retry an unreachable node for minutes and then fail
  // without reporting the cause.
  const probe = await links.connect(link, link.nodeId).catch((cause: unknown) => {
    const message = `cannot connect to the node that stores the backups: ${messageOf(cause)}`
    throw new StatusError('Unavailable', message, { cause, reason: 'holder-unreachable' })
  })
  probe.end().resume()
  const sockets = new Set<Socket>([probe])
  const server = createServer({ noDelay: true }, local => {
    sockets.add(local)
    local.on('error', () => local.destroy())
    local.once('close', () => sockets.delete(local))
    links
      .connect(link, link.nodeId)
      .then(remote => join(local, remote))
      .catch(() => local.destroy())
  })
  server.maxConnections = MAX_CONNECTIONS
  signal.addEventListener('abort', () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return `rest:http://${REST_USER}:${link.token}@127.0.0.1:${port}/`
}

function join(local: Socket, remote: Socket): void {
  if (local.destroyed) return void remote.destroy()
  remote.setNoDelay(true)
  remote.on('error', () => local.destroy())
  remote.once('close', () => local.end())
  local.once('close', () => remote.destroy())
  local.pipe(remote).pipe(local)
}

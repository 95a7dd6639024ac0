// Sends HTTPS requests and WebSocket messages through the proxies of three managers while tasks,
// routes and daemons change. Used by `npm run load -- --https` and the e2e test.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../lab/host.ts'
import { type Cluster, until } from '../support/cluster.ts'
import { untilServed } from '../support/sites.ts'
import { type ClientResult, overHttps } from './clients.ts'
import { createServer, storeServer } from './server-service.ts'

export const SITE = 'shop.test'
export const STEADY_SITE = 'chat.test'
/** How long a daemon, or the quorum, stays down. */
const OUTAGE_MS = 4_000

export interface HttpsLoadPlan {
  readonly perSecond: number
  readonly updates: number
  readonly drains: number
  /** Number of times that a route with a new host name is added or removed. */
  readonly changes: number
  readonly log: (line: string) => void
}

/**
 * Creates the services `shop`, whose tasks move, and `chat`, whose only task stays on the first
 * host, and leaves them running.
 */
export async function loadOverHttps(cluster: Cluster, plan: HttpsLoadPlan): Promise<ClientResult> {
  const { lab } = cluster
  const first = cluster.firstHost()
  // On a busy machine, an outage can last longer than the default grace period, after which the
  // node's tasks would be replaced.
  await cluster.run(first, 'swarm', 'update', '--node-down-grace', '60s')
  await storeServer(cluster)
  const pinned = `--constraint node.hostname==${first.name}`
  // With the default wait, the WebSockets would delay each task by 10 s.
  await cluster.run(
    first,
    ...createServer('shop', `--replicas 6 --drain-wait 1900ms --route ${SITE}:80`),
  )
  await cluster.run(first, ...createServer('chat', `${pinned} --route ${STEADY_SITE}:80`))
  const rootPem = await cluster.run(first, 'certificate', 'authority')
  for (const site of [SITE, STEADY_SITE]) await untilServed(lab, `https://${site}/`, rootPem)
  const addresses = lab.hosts.map(host => host.address)
  const sites = { site: SITE, steadySite: STEADY_SITE }
  const client = await overHttps(lab.client, { addresses, rootPem, ...sites, ...plan })
  try {
    await disturb(cluster, plan, rootPem)
  } finally {
    client.stop()
  }
  return client.result
}

async function disturb(cluster: Cluster, plan: HttpsLoadPlan, rootPem: string): Promise<void> {
  const [h1, h2, h3] = cluster.lab.hosts as [Host, Host, Host]
  const note = (what: string): void => plan.log(`${new Date().toISOString()} ${what}`)
  const skein = async (line: string): Promise<void> => {
    note(`skein ${line}`)
    await cluster.run(h1, ...line.split(' '))
  }
  const update = (at: number): Promise<void> => {
    const order = at % 2 === 0 ? 'start-first' : 'stop-first'
    return skein(`service update --update-order ${order} --env-add N=${at} shop`)
  }
  const outage = async (hosts: readonly Host[]): Promise<void> => {
    note(`killing the daemon on ${hosts.map(host => host.name).join(' and ')}`)
    await Promise.all(hosts.map(host => cluster.stopDaemon(host, 'SIGKILL')))
    await sleep(OUTAGE_MS)
    await Promise.all(hosts.map(host => cluster.startDaemon(host)))
    await untilReady(cluster)
  }
  for (let at = 1; at < plan.updates; at++) await update(at)
  for (let at = 0; at < plan.drains; at++) {
    const { name } = at % 2 === 0 ? h2 : h3
    await skein(`node drain ${name}`)
    await skein(`node update --availability active ${name}`)
    await skein('rebalance --max-moves 2')
  }
  for (let at = 0; at < plan.changes; at++) {
    // Add three routes for each one that is removed, alternating between the two services.
    const isRemoval = at % 4 === 3
    const number = isRemoval ? at - 3 : at
    const host = `site${number}.test`
    const change = isRemoval ? `--route-rm ${host}` : `--route-add ${host}:80`
    await skein(`service update --detach ${change} ${number % 2 === 0 ? 'shop' : 'chat'}`)
    if (!isRemoval) await untilServed(cluster.lab, `https://${host}/`, rootPem)
  }
  await outage([h1])
  await outage([h2, h3])
  // The last update shows that the restarted agents still control their proxies.
  if (plan.updates > 0) await update(0)
}

export async function untilReady(cluster: Cluster): Promise<void> {
  let nodes: readonly Record<string, string>[] = []
  await until(
    async () => {
      nodes = await cluster.rows(cluster.firstHost(), 'node', 'ls').catch(() => [])
      return nodes.length > 0 && nodes.every(node => node['Status'] === 'Ready')
    },
    60_000,
    () => `not all nodes are ready: ${JSON.stringify(nodes)}`,
  )
}

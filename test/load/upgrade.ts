// Upgrades a cluster from the previous release to this build, and downgrades it again, while
// services handle requests by name, through a published port and through a route.
import { join } from 'node:path'
import type { Host } from '../lab/host.ts'
import { ensurePackages } from '../lab/install.ts'
import { type Cluster, until } from '../support/cluster.ts'
import { untilServed } from '../support/sites.ts'
import { type Client, overHttps } from './clients.ts'
import { STEADY_SITE } from './https.ts'
import { createServer } from './server-service.ts'
import { Shop, type ShopPlan } from './shop.ts'
import { Writes } from './writes.ts'

const MANAGERS = 3

export interface UpgradeResult {
  readonly sent: number
  /** Failed requests, one line each. */
  readonly failures: readonly string[]
  /** Containers that were restarted or replaced, one line each. */
  readonly replaced: readonly string[]
  readonly writes: Awaited<ReturnType<Writes['stop']>>
}

/**
 * Replaces Skein on one node at a time: first the followers, then the leader, then the workers.
 * Requires three managers and at least one worker. The last worker runs no replica of the service.
 * @param launchers the deploy/skein path of each release to install on the whole cluster, in order
 * @param check called before the first installation, and after each with the installed launcher
 */
export async function loadWhileUpgrading(
  cluster: Cluster,
  launchers: readonly string[],
  plan: ShopPlan,
  check?: (launcher?: string) => Promise<void>,
): Promise<UpgradeResult> {
  const { hosts } = cluster.lab
  const door = hosts.at(-1)
  if (!door || hosts.length <= MANAGERS) throw new Error('the lab has too few hosts')
  const managers = hosts.slice(0, MANAGERS)
  const workers = hosts.slice(MANAGERS)
  const shop = await Shop.open(cluster, door, plan)
  const visitor = await visitSite(cluster, plan).catch(async (error: unknown) => {
    await shop.stop()
    throw error
  })
  const before = await containersOf(hosts)
  const writes = new Writes(cluster, managers)
  let results: Awaited<ReturnType<Shop['stop']>> = []
  let written: UpgradeResult['writes']
  try {
    await check?.()
    for (const launcher of launchers) {
      const leader = await until(
        () => cluster.leader(),
        30_000,
        () => 'the cluster has no leader',
      )
      const followers = managers.filter(host => host !== leader)
      for (const host of [...followers, leader, ...workers]) {
        plan.log(
          `${new Date().toISOString()} installing ${join(launcher, '../..')} on ${host.name}`,
        )
        const hasNames = await answersNames(host)
        await cluster.stopDaemon(host)
        cluster.install(host, launcher)
        await cluster.startDaemon(host)
        await untilReady(cluster, host, managers)
        // The first Skein release reports that a node is ready before its DNS server is listening.
        // Wait for that server, because tasks on the next node to be upgraded fall back to it as
        // soon as their local DNS server stops.
        if (hasNames)
          await until(
            () => answersNames(host),
            30_000,
            () => `no DNS server is listening on ${host.name}`,
          )
      }
      await check?.(launcher)
    }
  } finally {
    visitor.stop()
    written = await writes.stop()
    results = [...(await shop.stop()), await visitor.result]
  }
  const after = new Set(await containersOf(hosts))
  return {
    sent: results.reduce((sum, { sent }) => sum + sent, 0),
    failures: results.flatMap(result => result.failures),
    replaced: before.filter(container => !after.has(container)),
    writes: written,
  }
}

/** Creates a routed service, and sends requests and WebSocket messages through every proxy. */
async function visitSite(cluster: Cluster, { perSecond }: ShopPlan): Promise<Client> {
  const { lab } = cluster
  const first = cluster.firstHost()
  await ensurePackages(['haproxy'])
  await cluster.run(first, ...createServer('chat', `--route ${STEADY_SITE}:80`))
  const rootPem = await cluster.run(first, 'certificate', 'authority')
  await untilServed(lab, `https://${STEADY_SITE}/`, rootPem)
  const addresses = lab.hosts.map(host => host.address)
  const sites = { site: STEADY_SITE, steadySite: STEADY_SITE }
  return overHttps(lab.client, { addresses, rootPem, perSecond, ...sites })
}

/** Waits until a node is ready again and every manager has caught up with the Raft log. */
export async function untilReady(
  cluster: Cluster,
  host: Host,
  managers: readonly Host[],
): Promise<void> {
  const via = managers.find(manager => manager !== host) ?? host
  let seen: unknown
  await until(
    async () => {
      const nodes = await cluster.rows(via, 'node', 'ls')
      const group = JSON.parse(await cluster.run(via, 'manager', 'status', '--format', 'json')) as {
        readonly Managers: readonly { readonly Reachable: boolean; readonly Lag: number }[]
      }
      seen = { nodes, managers: group.Managers }
      return (
        nodes.every(row => row['Status'] === 'Ready') &&
        group.Managers.every(({ Reachable, Lag }) => Reachable && Lag < 100)
      )
    },
    60_000,
    () => `${host.name} did not become ready: ${JSON.stringify(seen)}`,
  )
}

async function answersNames(host: Host): Promise<boolean> {
  const { stdout } = await host.exec(['ss', '-Hlunp', 'sport = :53'])
  return stdout.trim() !== '' && !stdout.includes('dns-standby')
}

/** Returns the ID and start time of each running container. */
export async function containersOf(hosts: readonly Host[]): Promise<readonly string[]> {
  const lists = await Promise.all(
    hosts.map(async host => {
      const ids = await host.docker('ps', '-q', '--no-trunc')
      if (ids === '') return []
      const format = `${host.name} {{.Name}} {{.Id}} {{.State.StartedAt}}`
      return (await host.docker('inspect', '--format', format, ...ids.split('\n'))).split('\n')
    }),
  )
  return lists.flat()
}

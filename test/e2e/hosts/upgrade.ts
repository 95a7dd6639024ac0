// Upgrades a cluster from the previous release with apt, one host at a time, as
// docs/operations/upgrade.md describes.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { Machine } from '../../lab/vm/machine.ts'
import { type Client, outside } from '../../load/clients.ts'
import { releasedPackage } from '../../released/debian-package.ts'
import { PREVIOUS_RELEASE } from '../../released/releases.ts'
import { until } from '../../support/cluster.ts'
import { crossUrls, deployShop, shopWorks, untilServing } from './shop.ts'
import { SLOW_MS, type Site } from './site.ts'

/** For each machine. Serving a request takes several processes, which are slow to emulate. */
const LOAD = { perSecond: 0.5, streamSeconds: 0 }

export async function upgradeStep(t: Test, site: Site): Promise<void> {
  const previous = await releasedPackage(PREVIOUS_RELEASE.commit, site.lab.client.dir)
  await site.renew()
  await site.upload(previous)
  await site.both(machine => site.install(machine))
  await site.formCluster()
  await deployShop(site)
  await untilServing(site)
  t.same(
    await site.both(runningVersion),
    [PREVIOUS_RELEASE.version, PREVIOUS_RELEASE.version],
    'the previous release is running',
  )
  const before = await site.both(containers)
  await site.upload()

  const clients: Client[] = []
  try {
    for (const url of crossUrls(site)) clients.push(await outside(site.lab.client, url, LOAD))
    for (const machine of [site.h1, site.h2]) {
      await site.install(machine)
      // While a daemon restarts, its tasks use the DNS server of the other node.
      await until(
        async () => (await machine.sh('sleep 1; ss -Hlun sport = :53')) !== '',
        SLOW_MS,
        () => `no DNS server is listening on ${machine.name}`,
      )
      await site.untilReady()
    }
    await shopWorks(t, site, 'after the upgrade')
  } finally {
    for (const client of clients) client.stop()
  }
  for (const { sent, failures } of await Promise.all(clients.map(({ result }) => result))) {
    t.same(failures.slice(0, 20), [], `${failures.length} of ${sent} requests failed`)
    t.ok(sent >= 5, 'requests were sent')
  }
  if (!t.passing()) t.comment(await site.journals(), ...(await site.both(serverErrors)))
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  t.same(await site.both(runningVersion), [version, version], 'this build is running')
  t.same(await site.both(containers), before, 'no container was replaced or restarted')
}

/** Returns the version that the daemon logged when it last started. */
async function runningVersion(machine: Machine): Promise<string | undefined> {
  const log = await machine.sh('journalctl -u skein -o cat')
  return [...log.matchAll(/"version":"([^"]+)","socket"/g)].at(-1)?.[1]
}

function serverErrors(machine: Machine): Promise<string> {
  return machine.sh('docker logs --timestamps --tail 20 $(docker ps -q) 2>&1')
}

function containers(machine: Machine): Promise<string> {
  return machine.sh(`docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps -q)`)
}

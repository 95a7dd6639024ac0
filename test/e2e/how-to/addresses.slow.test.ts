// Goal: both procedures for a cluster whose hosts all have new addresses work as typed, and keep
// the nodes' IDs and the database's data.
// Method: follows the page on three managers and a worker, which boot with new addresses before
// each procedure. Lab hosts have no systemd, so the lab stops and starts their daemons.
import { resolve } from 'node:path'
import t from 'tap'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const LIMIT_MS = 900_000
const STEP_MS = 90_000
const DEPLOY = resolve(import.meta.dirname, '../../../deploy')
const SUBNET = subnetOf('new-addresses')

t.setTimeout(LIMIT_MS)

t.test('a cluster recovers from new addresses', { timeout: LIMIT_MS }, async t => {
  const cluster = await clusterFor(t, 'new-addresses', { hosts: 4, managers: 3, encrypted: true })
  const { lab } = cluster
  const [h1, h2, h3, h4] = [lab.host('h1'), lab.host('h2'), lab.host('h3'), lab.host('h4')]
  const managers = [h1, h2, h3]

  const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
  const sh = async (host: Host, script: string): Promise<string> => {
    const { code, stdout, stderr } = await host.exec(['sh', '-ec', script])
    if (code !== 0) throw new Error(`${script}: ${stderr}`)
    return stdout.trim()
  }
  /** Reaches the database on h4 through the published port of h2, and so over the overlay. */
  const redis = (address: string, command: string): Promise<string> =>
    until(
      async () => {
        const cli = `timeout 5 redis-cli -e -h ${address} ${command}`
        const reply = await h1.docker(...`run --rm --network host skein/redis:7 ${cli}`.split(' '))
        return reply !== '' && reply
      },
      STEP_MS,
      () => skein('status'),
    )
  const nodes = async (): Promise<readonly string[]> =>
    (await cluster.rows(h1, 'node', 'ls')).map(row => `${row['ID']} ${row['Status']}`).toSorted()
  const bootWithAddresses = async (first: number): Promise<void> => {
    await Promise.all(lab.hosts.map(host => host.kill()))
    for (const [index, host] of lab.hosts.entries()) {
      await host.start()
      await sh(
        host,
        `route=$(ip route show default)
        ip address del ${host.address}/24 dev eth0
        ip address add ${SUBNET}.${first + index}/24 dev eth0
        [ -z "$route" ] || ip route replace $route`,
      )
    }
    await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))
    t.match(await cluster.skein(h1, 'status'), { stdout: /no leader/ })
  }

  const mount = '--mount type=volume,source=db-data,target=/data'
  const server = 'redis-server --appendonly yes --appendfsync always --protected-mode no'
  await skein(
    `service create --name db --constraint node.hostname==h4 -p 6379:6379 ${mount} skein/redis:7 ${server}`,
  )
  await redis(h2.address, 'set orders 42')
  const before = await nodes()
  const checkCluster = async (address: string): Promise<void> => {
    t.equal(await redis(address, 'get orders'), '42')
    t.same(await nodes(), before)
    t.match(await skein('manager status'), 'tolerates the loss of 1 manager: 3 of 3')
  }

  const terminalOn = (host: Host): Terminal =>
    new Terminal(
      script => host.exec(['bash', '-c', script], { timeoutMs: 300_000 }),
      `export PATH=${DEPLOY}:$PATH; cd /srv`,
    )
  await followPage(t, 'docs/how-to/change-all-addresses.md', {
    subnet: SUBNET,
    terminals: Object.fromEntries(lab.hosts.map(host => [host.name, terminalOn(host)])),
    adapt: text => text.replace(/^systemctl .*/, 'true'),
    events: {
      'the hosts boot with new addresses': () => bootWithAddresses(11),
      'the managers stop': () => Promise.all(managers.map(host => cluster.stopDaemon(host))),
      'the file is copied': async () => {
        const input = await sh(h1, 'cat /srv/old-addresses.nft')
        for (const host of [h2, h3, h4])
          await host.exec(['tee', '/srv/old-addresses.nft'], { input })
      },
      'the managers start': async () => {
        await Promise.all(managers.map(host => cluster.startDaemon(host)))
        // followPage ignores the numbers in output, so it cannot tell old addresses from new ones.
        const status = (): Promise<string> => skein('manager status')
        const listsNewAddresses = (text: string): boolean =>
          [11, 12, 13].every(number => text.includes(`${SUBNET}.${number}:2377`))
        await until(async () => listsNewAddresses(await status()), STEP_MS, status)
      },
      'the cluster works without the old addresses': async () => {
        // A restart closes the forwarded connections, so the worker must use the stored addresses.
        await cluster.stopDaemon(h4)
        await cluster.startDaemon(h4)
        await skein('service update --force db')
        await checkCluster(`${SUBNET}.12`)
      },
      'the hosts boot with other addresses': () => bootWithAddresses(21),
    },
  })
  await checkCluster(`${SUBNET}.22`)
})

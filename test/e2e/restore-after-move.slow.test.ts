// Goal: a cluster that is restored to a time before a move continues with the moved data.
// Method: lab hosts with real engines. The manager, which had the data, restores its own backup.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { LabProject, sleeper } from './kept-data/project.ts'

await ensurePackages(['rsync'])
const cluster = await clusterFor(t, 'restore-move', { managers: 1 })
const [h1] = cluster.lab.hosts as readonly [Host]
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
const shop = new LabProject(cluster, h1, 'shop')

await t.test('tasks wait until their volumes are settled on the new node', async t => {
  const file = `${h1.dir}/cluster.bak`
  const service = (mount: string): object => sleeper('node.hostname!=h3', { volumes: [mount] })
  const services = {
    relative: service('./data:/data'),
    named: service('data:/data'),
    anonymous: service('/data'),
  }
  const names = Object.keys(services)
  shop.write({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await skein('node', 'update', '--availability', 'pause', 'h2')
  await shop.deploy()
  for (const name of names) await shop.inside(name, 'echo before > /data/rows')
  await skein('node', 'update', '--availability', 'active', 'h2')
  const volumes = (): Promise<string> => skein('volume', 'ls')
  await until(async () => (await volumes()).includes('shop_path-data'), 30_000, volumes)
  await skein('cluster', 'backup', file)
  await shop.run(...cluster.command('node', 'drain', '--move-data', 'h1'))
  for (const name of names) await shop.inside(name, 'echo after > /data/rows')
  await skein('swarm', 'leave', '--force')
  await skein('cluster', 'restore', file, '--advertise-addr', h1.address)
  const h2 = (): Promise<string> => skein('node', 'inspect', 'h2')
  await until(async () => (await h2()).includes('skein.restore-hold'), 60_000, h2)
  await skein('node', 'update', '--label-rm', 'skein.restore-hold', 'h2')
  for (const name of names) {
    const volume = await until(
      async () => {
        // Listing the volumes discovers the copies on h2.
        await volumes()
        return /skein volume settle (\S+) --node h2/.exec(await shop.why(name))?.[1]
      },
      60_000,
      () => shop.why(name),
    )
    await skein('volume', 'settle', volume, '--node', 'h2')
  }
  await shop.deploy()
  for (const name of names) t.equal(await shop.inside(name, 'cat /data/rows'), 'after', name)
})

// Goal: a drain takes anonymous and preferred volumes along, and a stack whose data was pruned on
// its host while it was stopped does not start empty.
// Method: three lab hosts with real engines. The subtests build on each other.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { LabProject, sleeper } from './kept-data/project.ts'

await ensurePackages(['rsync'])
const cluster = await clusterFor(t, 'drain-data', { managers: 1 })
const [h1, , h3] = cluster.lab.hosts as readonly [Host, Host, Host]
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
const shop = new LabProject(cluster, h1, 'shop')
const WITH_DATA = ['anonymous', 'preferred']

await t.test('a drain moves the volumes that have data', async t => {
  const service = (keys: object): object => sleeper('node.role==worker', keys)
  const services = {
    anonymous: service({ volumes: ['/data', '/unused'] }),
    preferred: service({
      volumes: ['data:/data'],
      'x-skein': { volumes: { data: { locality: 'preferred' } } },
    }),
    stateless: service({ volumes: ['/data'] }),
  }
  shop.write({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await skein('node', 'update', '--availability', 'pause', 'h3')
  await shop.deploy()
  for (const name of WITH_DATA) await shop.inside(name, `echo ${name} > /data/rows`)
  await skein('node', 'update', '--availability', 'active', 'h3')
  t.comment(await shop.run(...cluster.command('node', 'drain', 'h2')))
  t.notMatch(await skein('volume', 'ls'), / h2 /, 'the command waits for the data')
  for (const name of Object.keys(services)) t.equal((await shop.container(name)).host.name, 'h3')
  for (const name of WITH_DATA) t.equal(await shop.inside(name, 'cat /data/rows'), name)
})

await t.test('a start waits for pruned data until its loss is accepted', async t => {
  await skein('stack', 'stop', 'shop')
  await h3.docker('system', 'prune', '--force', '--volumes')
  // Newer engines spare named volumes.
  await h3.docker('volume', 'rm', '--force', 'shop_data')
  await skein('stack', 'start', '--detach', 'shop')
  await shop.container('stateless')
  for (const name of WITH_DATA) {
    const accepted = new Set<string>()
    await until(
      async () => {
        const [, volume] = /skein volume accept (\S+)/.exec(await shop.why(name)) ?? []
        if (volume && !accepted.has(volume)) {
          t.same(await shop.containers(name), [])
          await skein('volume', 'accept', volume)
          accepted.add(volume)
        }
        return (await shop.containers(name)).length > 0
      },
      60_000,
      () => shop.why(name),
    )
    t.ok(accepted.size > 0, `${name} has waited`)
  }
})

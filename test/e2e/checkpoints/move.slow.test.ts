// Goal: a drain keeps the old data until the tasks work, and takes the checkpoints along.
// Method: two lab hosts with real engines, and one service for each kind of local data.
import t from 'tap'
import { ensurePackages } from '../../lab/install.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { LabProject, sleeper } from '../kept-data/project.ts'

await ensurePackages(['rsync'])
const cluster = await clusterFor(t, 'undo-move', { hosts: 2, managers: 1 })
const h1 = cluster.lab.host('h1')
const shop = new LabProject(cluster, h1, 'shop')
const skein = (...args: string[]): Promise<string> => shop.run(...cluster.command(...args))

await t.test('a checkpoint is restored on the node that the data has moved to', async t => {
  const service = (mount: string): object =>
    sleeper('node.platform.os==linux', { volumes: [mount] })
  const services = {
    relative: service('./data:/data'),
    named: service('data:/data'),
    anonymous: service('/data'),
  }
  const names = Object.keys(services)
  const everywhere = (script: string): Promise<string[]> =>
    Promise.all(names.map(name => shop.inside(name, script)))
  shop.write({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await skein('node', 'update', '--availability', 'pause', 'h2')
  await shop.deploy()
  await everywhere('echo before > /data/rows')
  await skein('node', 'update', '--availability', 'active', 'h2')
  const volumes = (): Promise<string> => skein('volume', 'ls')
  await until(async () => (await volumes()).includes('shop_path-data'), 30_000, volumes)
  await skein('stack', 'checkpoint', 'shop')
  await everywhere('echo after > /data/rows')

  await skein('node', 'drain', '--move-data', 'h1')
  const left = (): Promise<string> => h1.docker('volume', 'ls', '-q')
  await until(async () => (await left()).includes('shop_data-before-'), 20_000, left)
  await until(async () => !/-before-|checkpoint/.test(await left()), 90_000, left)
  t.strictSame(await everywhere('cat /data/rows'), ['after', 'after', 'after'])

  const rollback = await skein('stack', 'rollback', '--with-data', '--yes', 'shop')
  t.strictSame(await everywhere('cat /data/rows'), ['before', 'before', 'before'])

  await skein('node', 'update', '--availability', 'active', 'h1')
  await skein('volume', 'move', 'shop_data', '--to', 'h1')
  const id = /--checkpoint (\w+)/.exec(rollback)?.[1] ?? ''
  await skein('stack', 'rollback', '--checkpoint', id, '--yes', 'shop')
  t.strictSame(await everywhere('cat /data/rows'), ['after', 'after', 'after'], 'the undo')
})

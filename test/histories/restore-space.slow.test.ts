// Goal: the dry run of a restore, move or drain says whether the volumes fit on their node.
// Method: run the real CLI against a simulated node that reports sizes.
import t from 'tap'
import { aCluster } from './cluster.ts'

t.test('a restore of two volumes is checked against the space above the reserve', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const [node] = cluster.nodes
  if (!node) throw new Error('the cluster has no node')
  node.backups.repositories = new Map()
  const db = { image: 'store:1', volumes: ['data:/data', 'log:/log'] }
  await cluster.deploy({
    'compose.yml': JSON.stringify({ services: { db }, volumes: { data: {}, log: {} } }),
  })
  await cluster.run(60_000)
  t.match(await cluster.skein('stack', 'backup', 'app', '--to', '/mnt/nas'), { exit: 0 })
  const restore = (flag: string, bytes: number, sparse = false) => {
    node.backups.space = { bytes, sparse, freeBytes: 10e9, reserveBytes: 5e9 }
    return cluster.skein('stack', 'restore', 'app', flag)
  }
  const fits = await restore('--dry-run', 2e9)
  t.equal(fits.exit, 0)
  t.notMatch(fits.output, /\bfits?\b/)
  const output = /does not fit on n1: it needs 6\s?GB and must leave 5\s?GB free, but only 10\s?GB/
  for (const flag of ['--dry-run', '--yes']) t.match(await restore(flag, 3e9), { exit: 1, output })
  t.match(await restore('--dry-run', 3e9, true), {
    exit: 0,
    output: /may not fit on n1: it needs up to 6/,
  })
})

for (const [command, plan, exit] of [
  ['volume restore app_data', /volume app_log would be restored on n1 from backup \w{8}/, 1],
  ['volume move app_data --to n2', 'volume app_log would move from n1 to n2', 1],
  ['node drain n1 --move-data', 'volume app_log  moves to n2', 0],
] as const)
  t.test(`${command} --dry-run adds up the volumes, and changes nothing`, async t => {
    const cluster = await aCluster(t, { nodes: [{}, {}] })
    const repositories = new Map()
    for (const node of cluster.nodes) node.backups.repositories = repositories
    const db = { image: 'store:1', volumes: ['data:/data', 'log:/log'] }
    await cluster.skein('node', 'update', '--availability', 'pause', 'n2')
    await cluster.deploy({
      'compose.yml': JSON.stringify({ services: { db }, volumes: { data: {}, log: {} } }),
    })
    await cluster.skein('node', 'update', '--availability', 'active', 'n2')
    await cluster.run(60_000)
    t.match(await cluster.skein('stack', 'backup', 'app', '--to', '/mnt/nas'), { exit: 0 })
    await cluster.run(10_000)
    const dryRun = (freeBytes: number) => {
      for (const { backups } of cluster.nodes)
        backups.space = { bytes: 1e6, sparse: false, freeBytes, reserveBytes: 5e6 }
      return cluster.skein(...command.split(' '), '--dry-run')
    }
    const fits = await dryRun(7e6)
    t.match(fits, { exit: 0, output: plan })
    t.notMatch(fits.output, /\bfits?\b/)
    const output = /does not fit on n\d: it needs 2\s?MB and must leave 5\s?MB free/
    t.match(await dryRun(6.5e6), { exit, output })
    const volumes = cluster.store.view(tx => tx.list('volume'))
    t.strictSame(
      volumes.flatMap(({ move, lastMove }) => move ?? lastMove ?? []),
      [],
    )
  })

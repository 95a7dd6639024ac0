// Goal: the dry run of a stack's restore says whether the volumes fit on their node together.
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

// Goal: other ways of asking for a copy of a volume change nothing, and point to `--into`.
// Method: run CLI commands against the real control API. The test plays the part of the nodes.
import t, { type Test } from 'tap'
import { abandonRestore } from '../../manager/data/volumes/restore/end.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { aNode } from '../manager/api/fixture.ts'
import { until } from '../support/cluster.ts'
import { realControl } from './real-control.ts'

async function setUp(t: Test) {
  const real = await realControl(t)
  await real.store.update(tx => {
    tx.create('node', aNode('h1'))
    for (const name of ['shop_db', 'staging_db'])
      tx.create(
        'volume',
        make(v1.Volume, {
          id: `id-${name}`,
          spec: { annotations: { name } },
          copies: [{ nodeId: 'h1' }],
          backup: { repository: `s3:b/${name}`, snapshot: 'a1' },
        }),
      )
  })
  const run = (line: string) => real.skein(...line.split(' '))
  const restoring = () =>
    real.store.view(tx => tx.list('volume').flatMap(({ id, move }) => (move ? id : [])))
  return { ...real, run, restoring }
}

t.test('the advice for --as starts a copy, which can be cancelled', async t => {
  const { run, restoring } = await setUp(t)
  const { stderr } = await run('volume restore shop_db --as staging_db')
  const [, advised] = /run: skein (.+)/.exec(stderr) ?? []
  t.has(await run(`${advised} -d`), { code: 0, stdout: 'staging_db\n' })
  t.same(restoring(), ['id-staging_db'])
  await run(`${advised} --cancel`)
  t.same(restoring(), [])
})

t.test('other attempts are rejected with advice', async t => {
  const { run, restoring } = await setUp(t)
  for (const line of [
    'restore shop_db staging_db',
    'restore shop_db --to staging_db',
    'restore shop_db --stack staging',
    'restore staging_db --from shop_db',
    'restore staging_db --from cluster',
    'restore staging_db --from cluster/shop',
    'cp shop_db staging_db',
    'clone shop_db staging_db',
  ])
    t.match((await run(`volume ${line}`)).stderr, 'volume restore SOURCE --into TARGET', line)
  for (const flags of ['--into=', '--into missing', '--into staging_db --as other'])
    t.not((await run(`volume restore -d shop_db ${flags}`)).code, 0, flags)
  t.same(restoring(), [])
})

t.test("so is another volume's snapshot, which the node does not find", async t => {
  const { store, run, restoring } = await setUp(t)
  const result = run('volume restore staging_db --snapshot b2')
  await until(
    async () => restoring().length > 0,
    30_000,
    () => 'no restore has begun',
  )
  await store.update(tx => abandonRestore(tx, tx.resolve('volume', 'staging_db'), 'no backup', 1))
  t.match((await result).stderr, /no backup.*--into/s)
})

t.test('--into does not create a volume that is missing', async t => {
  const { run, restoring } = await setUp(t)
  t.has(await run('volume restore -d shop_db --into missing'), { code: 1 })
  t.same(restoring(), [])
})

// Goal: a command that leaves data behind says where it is, and what later deploys do with it.
// Method: run the real CLI against simulated nodes.
import t from 'tap'
import { aCluster } from './cluster.ts'

const compose = (services: object) => ({ 'compose.yml': JSON.stringify({ services }) })

for (const command of ['stack rm app', 'service rm app_db app_web'])
  t.test(`${command} names the anonymous volumes that it sets aside`, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    const web = { image: 'site:1', depends_on: ['db'] }
    await cluster.deploy(compose({ db: { image: 'store:1', volumes: ['/data'] }, web }))
    const { exit, output } = await cluster.skein(...command.split(' '))
    t.equal(exit, 0)
    t.strictSame(output.match(/(?<=set aside until you remove them ).*/g), [
      '(app_db.1:/data on n1); to list them, run: skein volume ls --set-aside',
    ])
    t.match((await cluster.skein('volume', 'ls', '--set-aside')).output, 'app_db.1:/data')
  })

for (const isRemote of [false, true])
  t.test(
    `a restore of a ${isRemote ? 'remote' : 'local'} project promises no deletions`,
    async t => {
      const cluster = await aCluster(t, { nodes: [{}], isRemote })
      for (const node of cluster.nodes) node.backups.repositories = new Map()
      const web = { image: 'site:1', volumes: ['./data:/data'] }
      await cluster.deploy({ ...compose({ web }), 'data/page': 'one' })
      await cluster.run(60_000)
      t.match(await cluster.skein('volume', 'backup', 'app_path-data', '--to', '/mnt/nas'), {
        exit: 0,
      })
      const { exit, output } = await cluster.skein('volume', 'restore', 'app_path-data')
      t.equal(exit, 0)
      if (isRemote) t.notMatch(output, /edit|delet/)
      else t.match(output, 'applies your edits to the volume, but not your deletions')
    },
  )

for (const [kind, settings, count] of [
  ['one-shot service', { restart: 'no' }, 1],
  ['job', { deploy: { mode: 'replicated-job' } }, 1],
  ['scheduled job', { 'x-skein': { schedule: '* * * * *' } }, 5],
] as const)
  t.test(`a ${kind} leaves ${count} anonymous volumes set aside`, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    await cluster.deploy(compose({ work: { image: 'tool:1', volumes: ['/out'], ...settings } }))
    await cluster.run(300_000)
    t.match(await cluster.skein('stack', 'rm', 'app'), { exit: 0, output: 'service app_work' })
    const { output } = await cluster.skein('volume', 'ls', '--set-aside')
    t.equal(output.match(/app_work\.1:\/out/g)?.length ?? 0, count)
  })

t.test('a job outside a stack sets aside its anonymous volume', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const flags = ['--name', 'work', '--mode', 'replicated-job', '--mount', 'type=volume,dst=/out']
  await cluster.skein('service', 'create', '--detach', ...flags, 'tool:1')
  await cluster.run(60_000)
  t.match((await cluster.skein('volume', 'ls', '--set-aside')).output, 'work.1:/out')
})

t.test("a one-off command sets aside its own anonymous volume, but not its service's", async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const web = { image: 'site:1', volumes: ['/kept'] }
  const tool = { image: 'tool:1', volumes: ['/out'], deploy: { replicas: 0 } }
  await cluster.deploy(compose({ web, tool }))
  for (const service of ['app_web', 'app_tool'])
    t.match(await cluster.skein('run', '--detach', service, 'true'), { exit: 0 })
  await cluster.run(60_000)
  const { output } = await cluster.skein('volume', 'ls', '--set-aside')
  t.match(output, ':/out')
  t.notMatch(output, ':/kept')
})

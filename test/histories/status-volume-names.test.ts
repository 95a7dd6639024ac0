// Goal: status calls an anonymous volume after its task and target, except in commands and JSON.
// Method: let the backup of a stack fail on simulated nodes, and run the real CLI.
import t from 'tap'
import { StatusError } from '../../runtime/errors.ts'
import { aCluster, STACK } from './cluster.ts'

t.test('status names the service and the target of an anonymous volume', async t => {
  const cluster = await aCluster(t, { nodes: [{}] })
  const db = { image: 'db:1', volumes: ['/data', '/wal'] }
  await cluster.deploy({ 'compose.yml': JSON.stringify({ services: { db } }) })
  await cluster.run(20_000)
  for (const { backups } of cluster.nodes) {
    backups.repositories = new Map()
    backups.onStep = step => {
      if (step === 'backup') throw new StatusError('Internal', 'the disk is full')
    }
  }
  await cluster.skein('stack', 'backup', '--to', '/mnt/nas', STACK)
  const { output } = await cluster.skein('status')
  t.match(output, /volume app_db\.1:\/(data|wal) +could not be backed up/)
  t.match(output, /also affects: app_db\.1:\/(data|wal)\n/)
  t.match(output, /run: skein volume backup [\da-f]{64}\n/)
  t.match((await cluster.skein('status', '--format', 'json')).output, /"Name": ?"[\da-f]{64}"/)
})

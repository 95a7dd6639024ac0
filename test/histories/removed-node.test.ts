// Goal: `service replace` and its event name a removed node as the user knows it.
// Method: lose and remove the node that has a volume, through the real CLI.
import t from 'tap'
import { aCluster } from './cluster.ts'

t.test('service replace names a removed node by its host name', async t => {
  const worker = { hostname: 'attic', isWorker: true, labels: { db: 'yes' } }
  const cluster = await aCluster(t, { nodes: [{}, worker] })
  const deploy = { placement: { constraints: ['node.labels.db==yes'] } }
  const db = { image: 'db:1', volumes: ['data:/data'], deploy }
  await cluster.deploy({
    'compose.yml': JSON.stringify({ services: { db }, volumes: { data: {} } }),
  })
  await cluster.skein('node', 'update', '--label-add', 'db=yes', 'n1')
  t.equal((await cluster.skein('node', 'rm', '--force', 'attic')).exit, 0)
  await cluster.run(60_000)
  const { output } = await cluster.skein('service', 'replace', '--dry-run', 'app_db')
  t.match(output, 'app_db.1 gives up its data on attic:')
  t.match(await cluster.skein('service', 'replace', '--yes', 'app_db'), { exit: 0 })
  t.match(
    cluster.store.events.filter(({ action }) => action === 'data-abandoned'),
    [{ nodeId: 'n2', nodeName: 'attic', message: /the copy on attic is no longer used/ }],
  )
})

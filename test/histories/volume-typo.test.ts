// Goal: the data that a typo in a volume's name leaves behind is reported, with the way back.
// Method: deploy with the real CLI, and read the end of its output and the cluster's events.
import t from 'tap'
import { aCluster } from './cluster.ts'

const file = (volume: string, name = 'db') => ({
  'compose.yml': JSON.stringify({
    services: { [name]: { image: 'postgres:17', volumes: [`${volume}:/var/lib/postgresql/data`] } },
    volumes: { [volume]: {} },
  }),
})

t.test('an event and the last lines of the deploy name the volume', async t => {
  const cluster = await aCluster(t)
  const events = () => cluster.store.events.filter(({ action }) => action === 'data-unmounted')
  await cluster.deploy(file('pgdata'))
  await cluster.run(70_000)
  const { exit, output } = await cluster.deploy(file('pg_data'), '--quiet')
  t.equal(exit, 0)
  const [warning, wayBack, last] = output.trimEnd().split('\n').slice(-3)
  t.match(warning, /^Warning: service app_db: data left behind: volume app_pgdata is no longer/)
  t.match(wayBack, /skein stack rollback app$/)
  t.match(last, /^app is up/)
  t.equal(events().length, 1)
  t.match(JSON.stringify(events()), 'volume app_pgdata is no longer mounted at /var/lib/')

  t.equal((await cluster.skein('stack', 'rollback', 'app')).exit, 0)
  const [task] = cluster.running(cluster.store.view(tx => tx.resolve('service', 'app_db').id))
  t.equal(task?.spec?.container?.mounts[0]?.source, 'app_pgdata')

  const reported = events().length
  t.notMatch((await cluster.deploy(file('pgdata', 'renamed'), '--prune')).output, /left behind/)
  t.equal(events().length, reported)
})

// Goal: a dry run writes nothing, yet reports the same steps and warnings as the deploy.
// Method: compare the store's index around a dry run, on nodes with data that is not recorded yet.
import t from 'tap'
import { aPathWorld, planOf, service } from './path-world.ts'

const DISK = {
  'n1 /srv/db': 'directory',
  'n3 /srv/db': 'directory',
  'n2 /srv/web': 'directory',
  'n2 /app/data': 'directory',
} as const

t.test('host paths are found, but not recorded', async t => {
  const p = await aPathWorld(t, DISK)
  const text = service('db', ['/srv/db:/db']) + service('web', ['/srv/web:/web', './data:/data'])
  const before = p.world.store.version
  const plan = await p.deploy(text, { on: 'n2', dryRun: true })
  t.equal(p.world.store.version, before)
  t.same(planOf(plan).slice(1), ['/srv/web: on n2', './data: /app/data on n2'])
  t.same(plan.steps, (await p.deploy(text, { on: 'n2' })).steps)
  t.same(p.where('web'), ['n2'])
})

t.test('the warnings of a deployed service are based on what the nodes have now', async t => {
  const p = await aPathWorld(t, { 'n1 /srv/db': 'directory' })
  const text = service('db', ['/srv/db:/db'], 'deploy: { replicas: 0 }')
  t.same((await p.deploy(text)).warnings, [])
  p.disk.set('n3 /srv/db', 'directory')
  const before = p.world.store.version
  const { warnings } = await p.deploy(text, { dryRun: true })
  t.equal(p.world.store.version, before)
  t.match(warnings.join(), '/srv/db has content on n1, n3')
})

t.test('a volume is found, but not recorded', async t => {
  const p = await aPathWorld(t)
  p.volumes.add('n3 shop_db')
  const text = `${service('db', ['db:/db', './data:/data'])}volumes: { db: {} }`
  const before = p.world.store.version
  const plan = await p.deploy(text, { dryRun: true })
  t.equal(p.world.store.version, before)
  t.same(planOf(plan), ['./data: volume shop_path-data on n3'])
  t.same(plan.steps, (await p.deploy(text)).steps)
  t.same(p.where('db'), ['n3'])
})

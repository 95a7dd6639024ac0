// Goal: a mistyped bind source never replaces a database with a new, empty directory.
// Method: run the leader's loops in virtual time, with three nodes that each have their own disk.
import t from 'tap'
import { updateService } from '../../../../manager/api/service/service.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aPathWorld, service } from './path-world.ts'

const PGDATA = '/var/lib/postgresql/data'
const REJECTED = { code: 'FailedPrecondition', message: /\/dta.*correct the path/ }

for (const [from, to, more] of [
  ['/srv/data', '/srv/dta', ''],
  ['/srv/data', '/srv/dta', 'deploy: { mode: global }'],
  ['./data', './dta', ''],
] as const)
  t.test(`${to} replaces ${from} only once it exists ${more}`, async t => {
    const p = await aPathWorld(t)
    const deploy = (source: string) =>
      p.deploy(service('db', [`${source}:${PGDATA}`], more), { on: 'n1' })
    await deploy(from)
    await p.world.run(10 * SECOND)
    const tasks = p.tasks('db')
    await t.rejects(deploy(to), REJECTED)
    t.strictSame(p.tasks('db'), tasks)
    const created = `n1 ${to.replace('.', '/app')}`
    p.disk.set(created, 'empty')
    await deploy(to)
    await p.world.run(30 * SECOND)
    t.equal(p.disk.get(created), 'directory')
  })

t.test('service update is checked too, but not new targets or requested directories', async t => {
  const p = await aPathWorld(t, { 'n2 /srv/data': 'directory' })
  await p.deploy(service('db', [`/srv/data:${PGDATA}`]))
  await p.deploy(service('db', [`/srv/data:${PGDATA}`, '/srv/logs:/logs']))
  await p.world.run(30 * SECOND)
  t.strictSame(p.having('/srv/logs'), ['n2'])
  const update = (bindCreateSource: boolean) => {
    const { id, meta, spec } = p.world.store.view(tx => tx.resolve('service', 'shop_db'))
    const { task } = spec!
    const mounts = task!.container!.mounts.map(mount =>
      mount.target === PGDATA ? { ...mount, source: '/srv/dta', bindCreateSource } : mount,
    )
    const changed = { ...spec!, task: { ...task!, container: { ...task!.container!, mounts } } }
    const request = make(v1.UpdateServiceRequest, { id, specVersion: meta?.specVersion })
    return p.during(updateService(p.deps, { ...request, spec: changed }, caller))
  }
  await t.rejects(update(false), REJECTED)
  await t.resolves(update(true))
})

t.test('a new directory for other data is accepted with a warning', async t => {
  const p = await aPathWorld(t)
  await p.deploy(service('web', ['/srv/logs:/logs']))
  await p.world.run(10 * SECOND)
  const response = await p.deploy(service('web', ['/srv/logs-v2:/logs']))
  t.match(JSON.stringify(response), '/srv/logs is no longer mounted at /logs')
})

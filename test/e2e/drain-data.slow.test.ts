// Goal: a drain takes anonymous and preferred volumes along, and a stack whose data was pruned on
// its host while it was stopped does not start empty. Edits in a moved directory arrive, and a
// volume that a new image leaves behind, or hides from a backup, is reported.
// Method: three lab hosts with real engines. The subtests build on each other.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { IMAGE, LabProject, sleeper } from './kept-data/project.ts'

await ensurePackages(['rsync', 'restic'])
const cluster = await clusterFor(t, 'drain-data', { managers: 1 })
const [h1, , h3] = cluster.lab.hosts as readonly [Host, Host, Host]
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
const shop = new LabProject(cluster, h1, 'shop')
const WITH_DATA = ['anonymous', 'preferred']

await t.test('a drain moves the volumes that have data', async t => {
  const service = (keys: object): object => sleeper('node.role==worker', keys)
  const services = {
    anonymous: service({ volumes: ['/data', '/unused'] }),
    preferred: service({
      volumes: ['data:/data'],
      'x-skein': { volumes: { data: { locality: 'preferred' } } },
    }),
    stateless: service({ volumes: ['/data'] }),
  }
  shop.write({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
  await skein('node', 'update', '--availability', 'pause', 'h3')
  await shop.deploy()
  for (const name of WITH_DATA) await shop.inside(name, `echo ${name} > /data/rows`)
  await skein('node', 'update', '--availability', 'active', 'h3')
  t.comment(await shop.run(...cluster.command('node', 'drain', 'h2')))
  t.notMatch(await skein('volume', 'ls'), / h2 (?!\(unused)/, 'the command waits for the data')
  for (const name of Object.keys(services)) t.equal((await shop.container(name)).host.name, 'h3')
  for (const name of WITH_DATA) t.equal(await shop.inside(name, 'cat /data/rows'), name)
})

await t.test('a start waits for pruned data until its loss is accepted', async t => {
  await skein('stack', 'stop', 'shop')
  await h3.docker('system', 'prune', '--force', '--volumes')
  // Newer engines spare named volumes.
  await h3.docker('volume', 'rm', '--force', 'shop_data')
  await skein('stack', 'start', '--detach', 'shop')
  await shop.container('stateless')
  for (const name of WITH_DATA) {
    const accepted = new Set<string>()
    await until(
      async () => {
        const [, volume] = /skein volume accept (\S+)/.exec(await shop.why(name)) ?? []
        if (volume && !accepted.has(volume)) {
          t.same(await shop.containers(name), [])
          await skein('volume', 'accept', volume)
          accepted.add(volume)
        }
        return (await shop.containers(name)).length > 0
      },
      60_000,
      () => shop.why(name),
    )
    t.ok(accepted.size > 0, `${name} has waited`)
  }
})

await t.test('edits in a directory arrive after a drain has moved it', async t => {
  const blog = new LabProject(cluster, h1, 'blog')
  const read = (): Promise<string> => blog.inside('web', 'cd /config; grep . *; cat /app.ini')
  const volumes = ['./config:/config', './app.ini:/app.ini']
  blog.define({ web: sleeper('node.platform.os==linux', { volumes }) })
  for (const name of ['both', 'gone', 'main', 'state']) blog.write({ [`config/${name}`]: 'v1' })
  blog.write({ 'app.ini': 'v1' })
  await blog.deploy()
  await until(
    async () => (await skein('volume', 'ls')).match(/blog_path-/g)?.length === 2,
    30_000,
    () => skein('volume', 'ls'),
  )
  for (const flags of [['--dry-run'], []])
    t.match(
      await blog.run(...cluster.command('node', 'drain', '--move-data', ...flags, 'h1')),
      'directory /srv/blog/config becomes this volume',
    )
  await blog.inside('web', 'echo theirs | tee /config/both /config/state')
  t.notMatch(await blog.deploy(), /skipped|restarts/)

  const before = await blog.container('web')
  blog.write({ 'config/main': 'v2', 'config/new': 'v2', 'config/both': 'v2', 'app.ini': 'v2' })
  blog.remove('config/gone')
  t.match(await blog.deploy('--dry-run'), 'restarts because /config changes')
  const output = await blog.deploy().catch(String)
  t.comment(output)
  t.match(output, /exited with 1:.*is only partly deployed/s)
  t.match(output, /skipped 1 file \(both\).*skein deploy --sync \.\/config\/both/s)
  t.not((await blog.container('web')).id, before.id)
  t.equal(await read(), 'both:theirs\nmain:v2\nnew:v2\nstate:theirs\nv2')
  await skein('stack', 'rollback', 'blog')
  t.equal(await read(), 'both:theirs\ngone:v1\nmain:v1\nstate:theirs\nv1')

  await skein('node', 'update', '--availability', 'active', 'h1')
  await skein('volume', 'move', 'blog_path-config', '--to', 'h1')
  await blog.deploy('--sync', './config/both')
  t.equal(await read(), 'both:v2\nmain:v2\nnew:v2\nstate:theirs\nv2')
  const format = '{{range .Spec.TaskTemplate.ContainerSpec.Mounts}}{{.Type}} {{.Source}} {{end}}'
  t.match(await skein('service', 'inspect', '-f', format, 'blog_web'), 'volume blog_path-config')
  t.notMatch(await blog.deploy(), /skipped|restarts/)
})

await t.test('a deploy names the volume that a new image does not declare', async t => {
  const store = new LabProject(cluster, h1, 'store')
  store.define({ db: sleeper('node.hostname==h1', { build: '.' }) })
  store.write({ Dockerfile: `FROM ${IMAGE}\nVOLUME /srv/store/data` })
  await store.deploy()
  await store.inside('db', 'echo orders > /srv/store/data/rows')
  store.write({ Dockerfile: `FROM ${IMAGE}\nVOLUME /srv/store` })
  const output = await store.deploy('--build')
  t.comment(output)
  t.match(output, /does not declare VOLUME \/srv\/store\/data.*volume \w{64}.*left behind on h1/)
  await skein('stack', 'rollback', 'store')
  t.equal(await store.inside('db', 'cat /srv/store/data/rows'), 'orders')
})

await t.test('a backup names the data that a VOLUME hides from it', async t => {
  const books = new LabProject(cluster, h1, 'books')
  const db = sleeper('node.hostname==h1', { build: '.', volumes: ['data:/srv/books'] })
  books.write({
    Dockerfile: `FROM ${IMAGE}\nVOLUME /srv/books/data`,
    'compose.yml': JSON.stringify({ services: { db }, volumes: { data: {} } }),
  })
  await books.deploy()
  await books.inside('db', 'echo orders > /srv/books/data/rows')
  const mounts = ['-v', 'ledger:/ledger', '-v', '/ledger/data']
  const docker = ['docker', '-H', 'unix:///run/skein/skein.sock']
  await books.run(...docker, 'run', '-d', '--name', 'ledger', ...mounts, IMAGE, 'sleep', '600')
  const report = (...args: string[]): Promise<string> =>
    books.run('sh', '-c', '"$@" 2>&1 || true', 'sh', ...cluster.command(...args))
  for (const [volume, gap] of [
    ['books_data', 'do not contain /srv/books/data, where service books_db'],
    ['ledger', 'do not contain /ledger/data, where container ledger'],
  ] as const) {
    t.match(await report('volume', 'backup', volume, '--to', `${h1.dir}/backups`), gap)
    t.match(await report('volume', 'backups', volume), gap)
    t.match((await report('status')).replaceAll(/\s+/g, ' '), gap)
  }
})

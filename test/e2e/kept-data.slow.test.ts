// Goal: stacks keep their data, files and images through an upgrade, careless deploys, a pruned
// volume, an unmounted disk and the loss of a host.
// Method: three managers with real engines start on release 0.3, which stored files and volumes
// differently. Its CLI deploys one stack from the external client and one on a node. The previous
// release then takes over the cluster in that format, and this build converts it. The subtests
// build on each other.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { containersOf, untilReady } from '../load/upgrade.ts'
import { unpackProgram } from '../released/program.ts'
import { PREVIOUS_RELEASE, RELEASE_0_3 } from '../released/releases.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { IMAGE, LabProject, pages, sleeper } from './kept-data/project.ts'

await ensurePackages(['restic'])
const lab = await labFor(t, 'kept-data')
const [h1, h2, h3] = lab.hosts as readonly [Host, Host, Host]
const released = await unpackProgram(RELEASE_0_3, h1.dir)
const previous = await unpackProgram(PREVIOUS_RELEASE, h1.dir)
const cluster = await Cluster.up(lab, { launcher: released })
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
await cluster.untilHttpsListens(h1)
// On a busy machine, a daemon can take longer to restart than the default allows.
await skein('swarm', 'update', '--node-down-grace', '5m')

const shop = new LabProject(cluster, lab.client, 'shop', {
  SKEIN_HOST: `https://${h1.address}:2443`,
  SKEIN_TOKEN: await skein('token', 'create', '--role', 'admin', 'laptop'),
})
const blog = new LabProject(cluster, h2, 'blog')
const site = new LabProject(cluster, h3, 'site')

const on = (host: Host): string => `node.hostname==${host.name}`
const containers = async (): Promise<string[]> => (await containersOf(lab.hosts)).toSorted()
const dockerfile = (build: string): string => `FROM ${IMAGE}\nRUN echo ${build} > /build`
const mountDisk = (): Promise<string> => blog.run('mount', '--bind', '/opt/disk', '/mnt/disk')

const DATA = ['small\n150', 'seeded\nrows\nupload', 'first\nstate', 'post\ndark', 'photo']
const data = (): Promise<string[]> =>
  Promise.all([
    shop.inside('web', 'cat /conf/web.conf; ls /pages | wc -l'),
    shop.inside('db', 'cat /data/seeded /data/rows /data/upload'),
    shop.inside('app', 'cat /build /state/file'),
    blog.inside('web', 'cat /data/post /theme/p0'),
    blog.inside('media', 'cat /media/photo'),
  ])

/** Waits until `skein why` offers a way to continue without the data, and returns its output. */
function untilWaiting(project: LabProject, service: string): Promise<string> {
  return until(
    async () => {
      const why = await project.why(service)
      return why.includes('skein volume accept') && why
    },
    15_000,
    () => project.why(service),
  )
}

await t.test('release 0.3 deploys every kind of mount', async t => {
  shop.define({
    web: sleeper(on(h1), { volumes: ['./conf:/conf:ro', './pages:/pages:ro'] }),
    db: sleeper(on(h3), { volumes: ['./data:/data'] }),
    app: sleeper(on(h1), { build: './app' }),
  })
  shop.write({
    ...pages('pages', 'old'),
    'conf/web.conf': 'small',
    'data/seeded': 'seeded',
    'app/Dockerfile': `${dockerfile('first')}\nVOLUME /state`,
  })
  blog.define({
    web: sleeper(on(h2), { volumes: ['./data:/data', './theme:/theme:ro'] }),
    media: sleeper(on(h2), { volumes: ['/mnt/disk:/media'] }),
  })
  blog.write(pages('theme', 'dark'))
  for (const path of ['/opt/disk', '/mnt/disk']) h2.disk.mkdir(path)
  await mountDisk()
  await Promise.all([shop.run(released, 'deploy', '--build'), blog.run(released, 'deploy')])
  await Promise.all([
    shop.inside('db', 'echo rows > /data/rows; echo upload > /data/upload'),
    shop.inside('app', 'echo state > /state/file'),
    blog.inside('web', 'echo post > /data/post'),
    blog.inside('media', 'echo photo > /media/photo'),
  ])
  // Skein 0.3 records a container's file as its own if the client has an identical one.
  shop.write({ 'data/rows': 'rows' })
  await shop.run(released, 'deploy')
  t.same(await data(), DATA)
})

await t.test('an upgrade and unchanged deploys restart no container', async t => {
  const before = await containers()
  t.equal(before.filter(line => / \/(shop|blog)_/.test(line)).length, 5)
  for (const launcher of [previous, undefined])
    for (const host of [h3, h2, h1]) {
      await cluster.stopDaemon(host)
      cluster.install(host, launcher)
      await cluster.startDaemon(host)
      await untilReady(cluster, host, lab.hosts)
    }
  await cluster.untilHttpsListens(h1)
  await until(
    async () => (await skein('volume', 'ls')).includes('blog_path-data'),
    15_000,
    () => './data is not listed with the volumes',
  )
  await Promise.all([shop.deploy(), blog.deploy()])
  t.same(await data(), DATA)
  t.same(await containers(), before)
  blog.write({ 'theme/p1': 'light' })
  t.equal(await blog.inside('web', 'cat /theme/p1'), 'light', 'a read-only bind stays bound')
})

await t.test('a deploy after deleting the local files removes nothing', async t => {
  shop.remove('data/seeded', 'data/rows')
  await shop.deploy()
  t.same(await data(), DATA)
})

await t.test("an image's VOLUME keeps its data until it is renewed", async t => {
  const { id } = await shop.container('app')
  await skein('service', 'update', '--force', 'shop_app')
  t.not((await shop.container('app')).id, id)
  t.equal(await shop.inside('app', 'cat /state/file'), 'state', 'after a forced update')
  await shop.crash('app')
  t.equal(await shop.inside('app', 'cat /state/file'), 'state', 'after a crash')
  await shop.deploy('--renew-anon-volumes')
  t.equal(await shop.inside('app', 'ls -A /state'), '')
})

await t.test('a rollback restores the build and the files, and an update keeps them', async t => {
  const versions = (): Promise<string[]> =>
    Promise.all([shop.inside('app', 'cat /build'), shop.inside('web', 'cat /pages/p7')])
  shop.write({ 'app/Dockerfile': `${dockerfile('bad')}\nVOLUME /state`, 'pages/p7': 'new' })
  t.match(await shop.deploy('--build'), /\.\/pages +project files \(150 files/)
  t.same(await versions(), ['bad', 'new'])
  await skein('stack', 'rollback', 'shop')
  t.same(await versions(), ['first', 'old'])
  await skein('service', 'update', '--env-add', 'MODE=safe', 'shop_app')
  t.equal(await shop.inside('app', 'echo $MODE; cat /build'), 'safe\nfirst')
})

await t.test('an application that empties its directory restarts normally', async t => {
  for (const [project, service] of [
    [shop, 'db'],
    [blog, 'web'],
  ] as const) {
    await project.inside(service, 'rm /data/*')
    await project.crash(service)
    t.equal(await project.inside(service, 'ls -A /data'), '')
  }
})

await t.test('a fresh checkout on a node does not stand in for its data', async t => {
  const { id } = await blog.container('web')
  await blog.run('mv', 'data', 'data.old')
  blog.write({ 'data/sample': 'from Git' })
  await t.rejects(blog.deploy(), /data was replaced by another directory/)
  await untilWaiting(blog, 'web')
  blog.remove('data')
  await blog.run('mv', 'data.old', 'data')
  await blog.deploy()
  t.equal((await blog.container('web')).id, id)
})

await t.test('tasks and backups do not use a pruned volume until it is accepted', async t => {
  const volume = 'shop_path-data'
  await shop.inside('db', 'echo rows > /data/rows')
  await skein('volume', 'backup', volume, '--to', 'cluster')
  await skein('service', 'scale', 'shop_db=0')
  // Older engines always prune named volumes, and reject the option.
  const all = Number.parseInt(h3.engineTitle, 10) >= 23 ? ['--all'] : []
  await until(
    async () => {
      await h3.docker('container', 'prune', '--force')
      return (await h3.docker('volume', 'prune', '--force', ...all)).includes(volume)
    },
    15_000,
    () => 'the volume is still in use',
  )
  await skein('service', 'scale', '--detach', 'shop_db=1')
  const why = await untilWaiting(shop, 'db')
  t.match(why, `skein volume restore ${volume}`)
  t.match(why, `skein volume accept ${volume} --node h3`)
  await t.rejects(skein('volume', 'backup', volume), /is missing/)
  t.same(await shop.containers('db'), [])
  t.notMatch(await h3.docker('volume', 'ls', '-q'), volume, 'no empty volume is created')
  await skein('volume', 'accept', volume, '--node', 'h3')
  t.equal(await shop.inside('db', 'ls -A /data'), '')
})

await t.test('tasks and backups do not use a mount point without its disk', async t => {
  await blog.run('umount', '/mnt/disk')
  await blog.crash('media')
  const why = await untilWaiting(blog, 'media')
  t.match(why, 'nothing is mounted at /mnt/disk')
  t.match(why, 'skein volume accept /mnt/disk --node h2')
  await t.rejects(skein('volume', 'backup', '/mnt/disk', '--to', 'cluster'), /is missing/)
  t.same(await blog.containers('media'), [])
  await mountDisk()
  t.equal(await blog.inside('media', 'cat /media/photo'), 'photo')
})

await t.test('docker run -v FILE never uses an outdated copy', async t => {
  const path = '/srv/blog/job.conf'
  const run = ['docker', '-H', 'unix:///run/skein/skein.sock', 'run', '--rm']
  const options = ['-e', 'constraint:node==h1', '-v', `${path}:/job.conf:ro`]
  const read = (): Promise<string> => blog.run(...run, ...options, IMAGE, 'cat', '/job.conf')
  h2.disk.write(path, 'one\n')
  t.match(await read(), /^one\n/)
  t.notOk(h1.disk.exists(path), 'leaves no copy at the same path')
  for (const host of [h1, h3]) host.disk.write(path, 'one\n')
  h2.disk.write(path, 'two\n')
  t.match(await read(), /^two\n/)
  t.equal(h1.disk.read(path), 'one\n', "does not overwrite the other node's file")
})

await t.test('a built image and project files survive the loss of their host', async t => {
  const allow = (host: Host): Promise<string> =>
    skein('node', 'update', '--label-add', 'site=yes', host.name)
  await skein('swarm', 'update', '--node-down-grace', '10s')
  await allow(h3)
  site.define({
    web: sleeper('node.labels.site==yes', { build: './app', volumes: ['./pages:/pages:ro'] }),
  })
  site.write({ ...pages('pages', 'page'), 'app/Dockerfile': `${dockerfile('site')}\nLABEL site=1` })
  await site.deploy('--build')
  t.equal((await site.container('web')).host.name, 'h3')
  const spare = await until(
    async () => {
      for (const host of [h1, h2])
        if (await host.docker('images', '-aq', '-f', 'label=site=1')) return host
      return undefined
    },
    30_000,
    () => 'the image was not copied to a second node',
  )
  // The task has to fetch the image from the spare copy.
  await allow(spare === h1 ? h2 : h1)
  await h3.kill()
  t.equal(await site.inside('web', 'cat /build; cat /pages/* | grep -c page'), 'site\n150')
})

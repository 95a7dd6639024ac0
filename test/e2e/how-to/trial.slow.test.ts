// Goal: a release goes through staging and a sealed copy to production, as its how-to page says,
// and neither production's users nor anything outside the copy notice the trial.
// Method: three nodes follow the page with real Django and PostgreSQL, while a client uploads
// photos through every node. The external host runs the mail server and the DNS server.
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { DJANGO_APPLICATION, standIns } from '../../lab/stand-ins.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { labFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'
import { OutsideServers } from '../network/outside.ts'
import { ShopSite, UploadLoad } from './shop-site.ts'

const PROJECT = '/srv/shop'
const MAX_PROMOTION_LINES = 15
/** A deploy reports these steps only if they take over 10 s, which depends on the machine. */
const SLOW_STEP = /: waiting for |preparing on /
const slugMigration = (slug: string): string => `from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AddField("Product", "slug", models.TextField(null=True, unique=True)),
        migrations.RunSQL("UPDATE shop_product SET slug = ${slug}"),
    ]
`

const { archive } = await standIns(line => t.comment(line), DJANGO_APPLICATION)
const lab = await labFor(t, 'trial', 3, { archive })
const [h1, hx] = [lab.host('h1'), lab.client]
const servers = new OutsideServers()
await Promise.all([servers.start(hx, 'mail'), servers.start(hx, 'dns')])
for (const host of lab.hosts) {
  const file = join(host.dir, 'resolv.conf')
  const script = `echo nameserver ${hx.address} > ${file}; mount --bind ${file} /etc/resolv.conf`
  await host.exec(['sh', '-ec', script])
}
const cluster = await Cluster.up(lab, { managers: 1 })
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)

const write = (path: string, text: string): void => h1.disk.write(join(PROJECT, path), text)
h1.disk.copy(join(import.meta.dirname, 'django'), PROJECT)
write('.dockerignore', '*.env\n')
write('.env', `DOMAIN=shop.internal\nDB_PASSWORD=live\nSECRET_KEY=a\nMAIL_SERVER=${hx.address}\n`)
write('staging.env', 'DOMAIN=staging.internal\nDB_PASSWORD=staging\nSECRET_KEY=b\nMAIL_SERVER=\n')

/** What the last command of the page printed. */
let printed = ''
const terminal = new Terminal(
  async script => {
    const result = await h1.exec(['bash', '-c', script], { timeoutMs: 400_000 })
    printed = result.stdout
    return result
  },
  `cd ${PROJECT}; export NODE_OPTIONS= PATH=${dirname(cluster.command()[0] ?? '')}:$PATH`,
)

const production = ShopSite.routed(hx, 'shop.internal', h1)
const staging = ShopSite.routed(hx, 'staging.internal', h1)
const load = new UploadLoad(lab.hosts.map(host => ShopSite.routed(hx, 'shop.internal', host)))
t.teardown(() => load.stop())
/** An instant after production's only backup, and before the release. */
let backedUpAt = ''

/** Runs `skein exec` as a process, because it writes to the standard output directly. */
async function linesIn(service: string, ...argv: string[]): Promise<string[]> {
  const { code, stdout, stderr } = await h1.exec(cluster.command('exec', service, ...argv))
  if (code !== 0 || stdout === '') throw new Error(`${argv.join(' ')} in ${service}: ${stderr}`)
  return stdout.trimEnd().split('\n')
}

/** Runs a docker command on every engine, and returns the lines of the output. */
async function onEngines(...args: string[]): Promise<string[]> {
  const outputs = await Promise.all(lab.hosts.map(host => host.docker(...args)))
  return outputs.flatMap(output => output.split('\n')).filter(Boolean)
}

/** Returns the distinct IDs of the images that a stack's web and worker containers run. */
async function imagesOf(stack: string): Promise<readonly string[]> {
  const ids = lab.hosts.map(async host => {
    const listed = await host.docker('ps', '-q', '--filter', `name=${stack}_(web|worker)`)
    if (listed === '') return []
    return (await host.docker('inspect', '-f', '{{.Image}}', ...listed.split('\n'))).split('\n')
  })
  return [...new Set((await Promise.all(ids)).flat())]
}

/** Returns what the mail and DNS servers have received from a stack's worker. */
async function receivedFrom(stack: string): Promise<readonly string[]> {
  const [hostname = ''] = await linesIn(`${stack}_worker`, 'uname', '-n')
  return servers.received(hostname)
}

let nextPort = 8000
/** Uploads a photo to a copy, and checks that its worker fails to announce it. */
async function useCopy(t: Test, stack: string): Promise<ShopSite> {
  const port = nextPort++
  const forward = cluster.command('port-forward', `${stack}_web`, `${port}:8000`)
  await h1.spawn(forward, { logFile: join(h1.dir, `${stack}-forward.log`) })
  const copy = new ShopSite(h1, `http://localhost:${port}`)
  await until(copy.products, 30_000, () => `port ${port} does not lead to ${stack}_web`)
  const photo = `only-in-the-copy-${port}`
  await copy.upload(photo)
  const logs = (): Promise<string> => skein('logs', `${stack}_worker`)
  const hasTried = async (): Promise<boolean> => {
    const text = await logs()
    return ['mail', 'look up'].every(act => text.includes(`cannot ${act} ${photo}`))
  }
  await until(hasTried, 30_000, logs)
  t.strictSame(await receivedFrom(stack), [], `nothing from ${stack} arrives`)
  return copy
}

t.test('try a release', async t => {
  let volumes: readonly string[] = []
  let firstImages: readonly string[] = []
  await followPage(t, 'docs/how-to/try-a-release.md', {
    subnet: subnetOf('trial'),
    terminals: { h1: terminal },
    events: {
      'users upload photos': async () => {
        await until(production.products, 30_000, () => skein('status'))
        for (const photo of ['teapot', 'Teapot']) await production.upload(photo)
        await staging.upload('sample')
        await load.start()
        await skein('stack', 'backup', 'shop', '--to', 'cluster')
        backedUpAt = new Date().toISOString()
        await production.upload('after-the-backup')
        volumes = await onEngines('volume', 'ls', '-q')
        firstImages = await imagesOf('shop')
      },
      'a developer adds slugs': async () => {
        const models = h1.disk.read(join(PROJECT, 'shop/models.py'))
        write('shop/models.py', `${models}    slug = models.TextField(null=True, unique=True)\n`)
        write('shop/migrations/0002_slug.py', slugMigration('lower(photo)'))
      },
      'only staging has slugs': async () => {
        t.has(await staging.products(), [{ slug: 'sample' }])
        t.equal((await production.products())[0]?.slug, undefined)
      },
      'the copy is up': async () => t.notMatch(printed, 'has no tag'),
      'the developer corrects the migration': async () => {
        await useCopy(t, 'trial')
        write('shop/migrations/0002_slug.py', slugMigration("lower(photo) || '-' || id"))
      },
      'the developer uses the copy': async () => {
        const products = await (await useCopy(t, 'trial')).products()
        t.has(products, [{ slug: 'teapot-1' }, { slug: 'teapot-2' }])
        const files = await linesIn('trial_web', 'ls', '/uploads')
        const lacking = products.filter(({ photo }) => !files.includes(photo))
        t.strictSame(lacking, [], 'the rows and the uploads are of one instant')
        t.equal((await production.products())[0]?.slug, undefined)
        t.strictSame(await imagesOf('shop'), firstImages)
      },
      'production has slugs': async () => {
        const lines = printed.match(/.+/g)?.filter(line => !SLOW_STEP.test(line)) ?? []
        t.ok(lines.length <= MAX_PROMOTION_LINES, `the promotion printed ${lines.length} lines`)
        t.notMatch(printed, 'Warning')
        t.has(await production.products(), [{ slug: 'teapot-1' }, { slug: 'teapot-2' }])
        const images = await imagesOf('staging')
        t.equal(images.length, 1)
        t.strictNotSame(images, firstImages)
        t.strictSame(await imagesOf('shop'), images, "production runs staging's image")
        t.strictSame(await receivedFrom('shop'), ['example.com', 'mail'])
      },
    },
  })
  t.strictSame(await onEngines('volume', 'ls', '-q'), volumes, 'no volume of the copy is left')
})

t.test('a copy of the past has the code and the data of its backup', async t => {
  t.comment(await skein('stack', 'clone', '--at', backedUpAt, 'shop', 'yesterday'))
  const products = await (await useCopy(t, 'yesterday')).products()
  t.strictSame(products[1], { id: 2, photo: 'Teapot', size: 6 })
  t.notOk(products.some(({ photo }) => photo === 'after-the-backup'))
  await skein('stack', 'rm', 'yesterday')
  t.notMatch((await onEngines('volume', 'ls', '-q')).join(), 'yesterday')
})

t.test('production has failed no request, and has lost no write', async t => {
  await skein('stack', 'rm', 'staging')
  const { acknowledged, failures, slowestMs } = await load.stop()
  t.comment(`${acknowledged.length} uploads; the slowest request took ${slowestMs} ms`)
  t.strictSame(failures, [])
  const expected = ['teapot', 'Teapot', 'after-the-backup', ...acknowledged].sort()
  t.strictSame((await production.products()).map(({ photo }) => photo).sort(), expected)
  const contents = await linesIn('shop_web', 'grep', '-rh', '', '/uploads')
  t.strictSame(contents.sort(), expected)
})

t.test('production starts on another node without staging, after a prune', async t => {
  const images = await imagesOf('shop')
  const prune = ['docker', '-H', 'unix:///run/skein/skein.sock', 'image', 'prune', '-af']
  t.match(await h1.exec(prune, { timeoutMs: 120_000 }), { code: 0, stdout: /deleted: /i })
  const [{ node } = { node: '' }] = await cluster.running(h1, 'shop_web')
  const others = lab.hosts.filter(host => host.name !== node)
  const hasImage = async (host: Host): Promise<boolean> =>
    (await host.exec(['docker', 'image', 'inspect', ...images])).code === 0
  const kept = await Promise.all(others.map(hasImage))
  t.ok(kept.includes(true), 'the image has a spare copy')
  const target = (others[kept.indexOf(false)] ?? others[0])?.name ?? ''
  await skein('volume', 'move', 'shop_uploads', '--to', target)
  t.has(await cluster.running(h1, 'shop_web'), [{ node: target }])
  t.strictSame(await imagesOf('shop'), images)
  t.equal(await production.download('teapot'), 'teapot')
})

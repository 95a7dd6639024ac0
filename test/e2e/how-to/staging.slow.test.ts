// Goal: one ordinary repository runs as production and staging, as its how-to page says.
// Method: two nodes follow the page with real Django, PostgreSQL and Gitea. Between the steps, the
// test uses both sites. Commits change only the application's code.
import { appendFileSync, cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { Gitea } from '../../lab/gitea.ts'
import type { Host } from '../../lab/lab.ts'
import { DJANGO_APPLICATION, standIns } from '../../lab/stand-ins.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const SERVER = 'git.example.com'
const [PRODUCTION, STAGING] = [8000, 8001]
/** What the second commit appends to each file. The report fails for a product without a price. */
const PRICES = {
  'models.py': '    price = models.IntegerField(null=True)\n',
  'management/commands/report.py':
    '        print(sum(product.price for product in Product.objects.all()))\n',
  'migrations/0002_price.py': `from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [migrations.AddField("Product", "price", models.IntegerField(null=True))]
`,
}

const { archive } = await standIns(line => t.comment(line), DJANGO_APPLICATION)
const cluster = await clusterFor(t, 'staging', { hosts: 2, managers: 1, archive, encrypted: true })
const [h1, client] = [cluster.firstHost(), cluster.lab.client]
for (const host of [h1, client])
  appendFileSync(join(host.dir, 'etc/hosts'), `${client.address} ${SERVER}\n`)
const gitea = await Gitea.start(client, { name: SERVER, port: 443 })
const repository = await gitea.createRepository('shop')
cpSync(join(import.meta.dirname, 'django'), repository.dir, { recursive: true })
writeFileSync(join(repository.dir, '.env'), 'PORT=8000\nDB_PASSWORD=laptop\nSECRET_KEY=laptop\n')
h1.disk.write('/srv/token.txt', `${await gitea.createToken()}\n`)
const bin = join(h1.dir, 'bin')
mkdirSync(bin)
symlinkSync(cluster.command()[0] ?? '', join(bin, 'skein'))

function terminalOn(host: Host, dir: string): Terminal {
  return new Terminal(
    script => host.exec(['bash', '-c', script], { timeoutMs: 400_000 }),
    `cd ${dir}; export NODE_OPTIONS= GIT_SSL_CAINFO=${gitea.caFile} PATH=${bin}:$PATH`,
  )
}
const terminals = { h1: terminalOn(h1, '/srv'), laptop: terminalOn(client, repository.dir) }

/** @returns the body, or '' if the request fails */
async function curl(port: number, path: string, ...flags: string[]): Promise<string> {
  const url = `http://${h1.address}:${port}${path}`
  return (await client.exec(['curl', '-sfm', '20', '--noproxy', '*', ...flags, url])).stdout
}

/** The content of a photo is its name. */
const upload = (port: number, name: string): Promise<string> =>
  curl(port, '/', '-F', `photo=${name};filename=${name}`)

async function productionContainers(): Promise<string> {
  const list = ['ps', '--filter', 'name=shop_(web|worker|db)', '--quiet']
  return (await Promise.all(cluster.lab.hosts.map(host => host.docker(...list)))).join()
}

t.test('run production and staging', async t => {
  /** Waits until a site lists exactly these photos, with the sizes that its worker has measured. */
  const shows = async (port: number, photos: readonly string[], more = {}): Promise<void> => {
    const expected = photos.map(photo => ({ photo, size: photo.length, ...more }))
    const withoutId = (key: string, value: unknown): unknown => (key === 'id' ? undefined : value)
    await until(
      async () =>
        isDeepStrictEqual(JSON.parse((await curl(port, '/')) || '0', withoutId), expected),
      90_000,
      async () => `${await curl(port, '/')}\n${(await terminals.h1.type('skein status')).output}`,
    )
    for (const photo of photos)
      t.equal(await curl(port, `/uploads/${photo}`), photo, `${port}: ${photo}`)
  }
  const priced = { price: null }
  let firstCommit = ''
  let containers = ''
  await followPage(t, 'docs/how-to/production-and-staging.md', {
    subnet: subnetOf('staging'),
    terminals,
    adapt: text =>
      text.replace('token.txt', `$& --ca-file ${gitea.caFile}`).replace('4f1c2a9', firstCommit),
    events: {
      'users upload photos': async () => {
        t.equal(await repository.git('ls-files', '.env'), '')
        await Promise.all([shows(PRODUCTION, []), shows(STAGING, [])])
        await Promise.all([upload(PRODUCTION, 'teapot'), upload(STAGING, 'sample')])
      },
      'a developer adds prices': async () => {
        firstCommit = await repository.git('rev-parse', '--short', 'HEAD')
        for (const [path, text] of Object.entries(PRICES))
          appendFileSync(join(repository.dir, 'shop', path), text)
      },
      'only staging has prices': async () => {
        await shows(STAGING, ['sample'], priced)
        await shows(PRODUCTION, ['teapot'])
      },
      'production has prices': () => shows(PRODUCTION, ['teapot'], priced),
      'the nightly run fails': async () => {
        t.has(await terminals.h1.type('skein job run shop_nightly'), { code: 1 })
        t.match(await terminals.h1.type('skein status'), { code: 9, output: 'shop_nightly' })
        await shows(PRODUCTION, ['teapot'], priced)
      },
      'note the state of production': async () => {
        containers = await productionContainers()
        t.equal(containers.match(/\w+/g)?.length, 3)
        await upload(PRODUCTION, 'after-the-backup')
      },
      'staging has the data of production': async () => {
        await upload(STAGING, 'cup')
        await shows(STAGING, ['teapot', 'cup'], priced)
        t.equal(await curl(STAGING, '/uploads/sample'), '')
        await shows(PRODUCTION, ['teapot', 'after-the-backup'])
        t.equal(await productionContainers(), containers)
      },
    },
  })
})

t.test('a copy from a repository outside the cluster leaves that repository alone', async t => {
  const share = join(client.dir, 'backups')
  const [live, staging] = ['shop_uploads', 'shop-staging_uploads']
  const volume = (...args: string[]) => cluster.run(h1, 'volume', ...args)
  await volume('backup', live, '--to', share, '--every', '24h')
  await volume('restore', live, '--from', share, '--into', staging)
  await until(
    async () => (await curl(STAGING, '/uploads/after-the-backup')) !== '',
    60_000,
    () => volume('inspect', staging),
  )
  await volume('backup', staging, '--to', share)
  for (const name of [live, staging])
    t.equal(readdirSync(join(share, name, 'snapshots')).length, 1, name)
})

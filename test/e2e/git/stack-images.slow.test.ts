// Goal: two links without a role each run their own build of the same image names.
// Method: one manager with a real engine, and one repository on Gitea that is linked twice. It
// builds an image with the name of its public base, and extends that image.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Gitea } from '../../lab/gitea.ts'
import { clusterFor } from '../../support/e2e.ts'
import { compose, IDLE, IMAGE } from './linked.ts'

const cluster = await clusterFor(t, 'git-images', { hosts: 1 })
const h1 = cluster.firstHost()
const gitea = await Gitea.start(cluster.lab.client)
const repository = await gitea.createRepository('shop')
const tokenFile = join(h1.dir, 'token')
writeFileSync(tokenFile, await gitea.createToken())
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const textOf = async (stack: string): Promise<string> =>
  (await h1.exec(cluster.command('run', `${stack}_worker`, 'cat', '/copy'))).stdout.trim()
const publicId = (): Promise<string> => h1.docker('inspect', '--format', '{{.Id}}', IMAGE)

t.test('each stack builds, reuses and rolls back its own images', async t => {
  const before = await publicId()
  const app = { ...IDLE, image: 'shop-app' }
  const backup = { to: 'cluster', every: '1h', before: 'true' }
  const services = {
    web: { ...app, build: '.', volumes: ['./base:/base:ro', './media:/media'] },
    worker: app,
    db: { ...IDLE, build: { context: 'base', args: ['TEXT'] }, volumes: ['data:/data'] },
  }
  await repository.push('Open the shop', {
    ...compose(services, { volumes: { data: { 'x-skein': { backup } } } }),
    'base/Dockerfile': `FROM ${IMAGE}\nARG TEXT\nRUN echo $TEXT > /text\n`,
    Dockerfile: `FROM ${IMAGE}\nRUN --mount=type=cache,target=/cache cp /text /copy\n`,
  })
  const access = `${repository.url} --token-file ${tokenFile} --ca-file ${gitea.caFile}`
  await skein(`git link shop ${access} -e TEXT=live`)
  await skein(`git link shop-staging ${access} -e TEXT=draft`)
  t.match(await skein('git sync shop'), /Reusing shop_shop-app[^]*0 services changed/)
  await skein('git link shop -e TEXT=next')
  t.strictSame([await textOf('shop'), await textOf('shop-staging')], ['next', 'draft'])
  await skein('stack rollback shop')
  t.equal(await textOf('shop'), 'live')
  t.equal(await publicId(), before)
})

t.test('an earlier image from the build cache replaces the running one', async t => {
  await skein('git resume shop')
  for (const text of ['third', 'fourth', 'next']) await skein(`git link shop -e TEXT=${text}`)
  t.equal(await textOf('shop'), 'next')
})

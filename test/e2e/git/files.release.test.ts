// Goal: services run with the mounted files of the commit that is reported as deployed.
// Method: one manager deploys from Gitea a service that reads its settings only when it starts.
import t from 'tap'
import { GitState } from '../../../proto/index.ts'
import { until } from '../../support/cluster.ts'
import { compose, IDLE, Linked } from './linked.ts'
import { GitSite } from './site.ts'

const LONG = { timeout: 0 }
const db = {
  ...IDLE,
  command: ['sh', '-c', 'grep -v broken /etc/db.conf > /tmp/loaded && exec sleep 100000'],
  volumes: ['./data:/data', './db.conf:/etc/db.conf'],
  deploy: { update_config: { monitor: '5s' } },
}
const serving = (path: string) => compose({ db, web: { ...IDLE, volumes: [`${path}:/www:ro`] } })

const site = await GitSite.up(t, 'git-files', 1)
const files = { ...serving('./site'), 'db.conf': 'one', 'data/seed': 'one', 'site/index': 'hello' }
const shop = await Linked.prepare(site, 'shop', files)
await shop.link()
const settings = async (): Promise<string> =>
  (await site.inside('shop_db', 'echo $(cat /tmp/loaded /etc/db.conf)')).trim()

t.test('a changed file is rolled out, and a changed directory is not', LONG, async t => {
  const web = await site.containerIds('shop_web')
  await shop.deploy('Change the settings', { 'db.conf': 'two' })
  t.equal(await settings(), 'two two')
  t.match((await shop.git('logs')).stdout, 'restarts because /etc/db.conf changes')
  t.strictSame(await site.containerIds('shop_web'), web)

  const containers = await site.containerIds('shop')
  await shop.deploy('Change the data', { 'data/seed': 'two' })
  t.match((await shop.git('logs')).stdout, /\.\/data: .*restart no tasks.*:ro/)
  await shop.deploy('Edit the README', { 'README.md': 'text' })
  t.equal((await shop.git('sync', '--force')).code, 0)
  t.strictSame(await site.containerIds('shop'), containers)
})

t.test('a broken file is rolled back, and its revert restarts nothing', LONG, async t => {
  const commit = await shop.repository.push('Break the settings', { 'db.conf': 'broken' })
  t.equal((await shop.outcome(commit)).state, GitState.GIT_ROLLED_BACK)
  const newest = async (): Promise<string> => JSON.stringify((await shop.history())[0])
  await until(async () => (await newest()).includes('succeeded'), 60_000, newest)
  t.equal(await settings(), 'two two')
  const containers = await site.containerIds('shop')
  await shop.deployed(await shop.repository.revert(commit))
  t.strictSame(await site.containerIds('shop'), containers)
})

t.test('a commit that lacks a mounted path is rejected, unless Git ignores it', LONG, async t => {
  const containers = await site.containerIds('shop')
  const three = { 'db.conf': 'three', 'data/seed': 'three' }
  for (const [message, changes] of [
    ['./stie is missing', { ...three, ...serving('./stie') }],
    ['./db.conf is missing', { ...serving('./site'), 'db.conf': null }],
    ['cannot copy ./db.conf', { 'db.conf/main': 'three' }],
    ['./site is missing', { ...three, site: null, 'public/index': 'moved' }],
  ] as const) {
    const attempt = await shop.outcome(await shop.repository.push('Move files', changes))
    t.match(attempt, { state: GitState.GIT_REJECTED, message })
  }
  t.strictSame(await site.containerIds('shop'), containers)
  t.equal(await site.inside('shop_db', 'cat /etc/db.conf /data/seed'), 'twotwo')

  await shop.deploy('Ignore the site', { '.gitignore': '/site\n' })
  t.equal(await site.inside('shop_web', 'cat /www/index'), 'hello')
  t.equal(await settings(), 'three three')
})

// Goal: pushes lose no request and no data, a crashing commit is rolled back once and reported, a
// manual rollback pauses the link, and a stopped Git server changes nothing.
// Method: three managers deploy from Gitea, which sends webhooks, while a client sends requests.
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { GitState } from '../../../proto/index.ts'
import type { Changes } from '../../lab/gitea-repository.ts'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import { outside } from '../../load/clients.ts'
import { until } from '../../support/cluster.ts'
import { compose, IDLE, IMAGE, Linked } from './linked.ts'
import { GitSite, QUIET_MS } from './site.ts'

const PORT = 8080
const BUILT_FROM = 5
const LONG = { timeout: 0 }

const site = await GitSite.up(t, 'git-pushes')

function shopFiles(version: number, command = 'web'): Changes {
  const web = {
    ...(version < BUILT_FROM ? { image: `${site.registry.at}/shop/web:1` } : { build: './web' }),
    command,
    environment: { VERSION: version, COMMIT: '${SKEIN_COMMIT}' },
    ports: [`${PORT}:80`],
    volumes: ['./nginx.conf:/www/nginx.conf:ro'],
    healthcheck: { test: 'wget -qO /dev/null http://127.0.0.1/', interval: '1s' },
    deploy: { replicas: 2, update_config: { order: 'start-first', parallelism: 2, monitor: '1s' } },
  }
  const store = { ...IDLE, environment: { VERSION: version }, volumes: ['./data:/data'] }
  return { ...compose({ web, store }), 'nginx.conf': `workers ${version}` }
}

await site.publish(IMAGE, 'shop/web:1')
const shop = await Linked.prepare(site, 'shop', {
  ...shopFiles(0),
  'data/orders': 'seeded\n',
  'web/Dockerfile': `FROM ${IMAGE}\nCOPY built /www/built\n`,
  'web/built': 'from the repository',
})
// Within the test's time limits, only a webhook can start a deploy.
await shop.link('--every', '1h')
await site.inside('shop_store', 'echo written >> /data/orders; echo new > /data/uploads')
const storedData = (): Promise<string> =>
  site.inside('shop_store', 'cat /data/orders /data/uploads')
const DATA = 'seeded\nwritten\nnew'
const commits: string[] = []

/** Returns what each web container has: its version, commit and configuration file. */
async function running(): Promise<readonly string[]> {
  const script = 'echo $VERSION $COMMIT $(cat /www/nginx.conf)'
  const containers = await until(
    async () => site.containers('shop_web').then(found => found.length === 2 && found),
    15_000,
    () => site.skein('service', 'ps', 'shop_web'),
  )
  return Promise.all(containers.map(([host, id]) => host.docker('exec', id, 'sh', '-c', script)))
}

const twice = (version: number, commit = ''): readonly string[] =>
  Array<string>(2).fill(`${version} ${commit} workers ${version}`)

const numberOf = (row: Record<string, string>): string | undefined => row['Revision']

async function withoutLostRequests(t: Test, work: () => Promise<void>): Promise<void> {
  const url = `http://${site.via.address}:${PORT}/`
  const client = await outside(site.cluster.lab.client, url, { perSecond: 20, streamSeconds: 0 })
  await work().finally(() => client.stop())
  const { sent, failures } = await client.result
  t.strictSame(failures, [], `none of ${sent} requests failed`)
  t.ok(sent > 50, 'there was load')
}

t.test('ten pushes under load, one with a build, lose no request and no data', LONG, async t => {
  await withoutLostRequests(t, async () => {
    for (let version = 1; version <= 10; version++) {
      commits.push(await shop.deploy(`Version ${version}`, shopFiles(version)))
      t.strictSame(await running(), twice(version, commits.at(-1)), `version ${version} runs`)
    }
  })
  t.equal(await site.get(PORT, '/built'), 'from the repository')
  t.equal(await storedData(), DATA)
  for (const commit of commits) t.equal(await shop.reported(commit), 'success')
  const history = JSON.stringify((await shop.history())[0])
  t.match(history, commits.at(-1)?.slice(0, 7), 'the history shows the commit')
  t.strictSame(site.alerts('shop'), [])
})

t.test('a force push is deployed, and keeps the data', LONG, async t => {
  const commit = await shop.repository.forcePush(commits[1] ?? '', 'Rewritten', shopFiles(11))
  commits.push(await shop.deployed(commit))
  t.strictSame(await running(), twice(11, commit))
  t.equal(await storedData(), DATA)
})

t.test('a crashing commit is rolled back once, and reported once', LONG, async t => {
  let commit = ''
  await withoutLostRequests(t, async () => {
    commit = await shop.repository.push('Crash', shopFiles(12, 'sh -c "exit 1"'))
    t.equal((await shop.outcome(commit)).state, GitState.GIT_ROLLED_BACK)
  })
  t.equal(await shop.reported(commit), 'failure')
  const [{ link }, revisions] = [await shop.status(), (await shop.history()).map(numberOf)]
  // Neither polls nor a new leader retry the commit.
  await shop.repository.git('push', '--quiet', 'origin', 'HEAD:other')
  const leader = await site.avoidLeader()
  await site.cluster.stopDaemon(leader)
  await site.cluster.startDaemon(leader)
  await sleep(QUIET_MS)
  const later = await shop.status()
  t.ok(later.checkedAtMs > (link?.attempt?.endedAtMs ?? Infinity), 'the new leader has polled')
  t.strictSame(later.link?.attempt, link?.attempt)
  t.strictSame((await shop.history()).map(numberOf), revisions)
  t.equal(later.commit, commits.at(-1), 'the link shows the commit that runs')
  t.strictSame(await running(), twice(11, commits.at(-1)))
  t.strictSame(
    site.alerts('shop').map(({ code }) => code),
    ['rolled-back'],
  )
})

t.test('no commit removes data', LONG, async t => {
  const services = {
    named: { ...IDLE, volumes: ['records:/data'] },
    anonymous: { ...IDLE, volumes: ['/data'] },
    declared: { ...IDLE, image: undefined, build: './declared' },
    directory: { ...IDLE, volumes: ['./uploads:/data'] },
    file: { ...IDLE, volumes: ['./state.db:/data/state'] },
  }
  const volumes = { volumes: { records: {} } }
  const vault = await Linked.prepare(site, 'vault', {
    ...compose(services, volumes),
    'declared/Dockerfile': `${FROM_BUSYBOX}\nVOLUME /data\n`,
    'uploads/state': '',
    'state.db': '',
  })
  await vault.link()
  const names = Object.keys(services)
  for (const name of names) await site.inside(`vault_${name}`, `echo ${name} >> /data/state`)
  const stored = (): Promise<string[]> =>
    Promise.all(names.map(name => site.inside(`vault_${name}`, 'cat /data/state || echo lost')))

  const deleted = { uploads: null, 'state.db': null }
  const deletion = await vault.repository.push('Delete the files', deleted)
  t.match(await vault.outcome(deletion), { message: /state.db is missing.*gitignore/ })
  await vault.deploy('Ignore the database', { '.gitignore': '/state.db\n' })
  t.strictSame(await stored(), names, 'a commit that deletes seeded files keeps the data')
  await vault.deployed(await vault.repository.revert(deletion))
  t.strictSame(await stored(), names, 'so does its revert')

  const { anonymous, declared } = services
  const removal = await vault.repository.push('Remove services', compose({ anonymous, declared }))
  t.match(await vault.outcome(removal), { message: /no service mounts vault_records/ })
  t.equal((await vault.git('sync', '--force')).code, 0)
  await until(
    async () => (await site.containers('vault')).length === 2,
    15_000,
    () => site.skein('stack', 'ps', 'vault'),
  )
  await vault.deployed(await vault.repository.revert(removal))
  t.strictSame(await stored(), names, 'services that are removed and restored have their data')

  // Nothing would bring an anonymous volume back.
  const without = (name: string): Changes =>
    compose(Object.fromEntries(Object.entries(services).filter(([key]) => key !== name)), volumes)
  for (const [message, changes] of Object.entries({
    'Remove a service with an anonymous volume': without('anonymous'),
    'Remove a service whose image has a volume': without('declared'),
  })) {
    const commit = await vault.repository.push(message, changes)
    const rejected = { state: GitState.GIT_REJECTED, message: /anonymous volumes/ }
    t.match(await vault.outcome(commit), rejected, `${message}: rejected`)
    await vault.deployed(await vault.repository.revert(commit))
  }
  const unmounted = compose({ ...services, anonymous: IDLE, named: IDLE }, volumes)
  const commit = await vault.repository.push('Remove the mounts', unmounted)
  t.match(await vault.outcome(commit), { message: /vault_records is no longer mounted/ })
  await vault.deployed(await vault.repository.revert(commit))
  t.strictSame(await stored(), names, 'mounts that are removed and restored have their data')

  const moved = { ...services, directory: { ...IDLE, volumes: ['./media:/data'] } }
  const rename = await vault.repository.push('Rename a directory', compose(moved, volumes))
  t.match(await vault.outcome(rename), { message: /left behind[^]*git sync vault --force/ })
  t.equal((await vault.git('sync', '--force')).code, 0)
  t.equal(await site.inside('vault_directory', 'cat /data/state || echo empty'), 'empty')
})

t.test('a manual rollback pauses the link', LONG, async t => {
  await shop.deploy('Fix the crash', shopFiles(13))
  const { code, stdout, stderr } = await site.cluster.skein(site.via, 'stack', 'rollback', 'shop')
  t.equal(code, 0)
  t.match(stdout + stderr, 'skein git resume shop')
  t.match(await site.skein('git', 'ls'), /^shop .*paused/m)
  const commit = await shop.repository.push('While paused', shopFiles(14))
  await sleep(5_000)
  t.not((await shop.git('sync')).code, 0, 'a paused link cannot be synced')
  t.strictSame(await running(), twice(11, commits.at(-1)))
  t.equal((await shop.status()).commit, commits.at(-1))
  t.equal((await shop.git('resume')).code, 0)
  await shop.deployed(commit)
  t.strictSame(await running(), twice(14, commit))
})

t.test('a stopped Gitea removes nothing, and sends one alert', LONG, async t => {
  t.equal((await shop.git('link', '--every', '1s')).code, 0)
  const [containers, known] = [await site.containerIds('shop'), site.alerts('shop').length]
  const codes = (): readonly string[] =>
    site
      .alerts('shop')
      .map(({ code }) => code)
      .slice(known)
  await site.gitea.stop()
  await shop.until(({ link }) => link?.checkError !== '')
  await sleep(QUIET_MS)
  t.strictSame(codes(), ['git-check-failed'])
  await site.gitea.resume()
  await shop.until(({ link }) => link?.checkError === '')
  t.strictSame(await site.containerIds('shop'), containers)
  t.equal((await shop.git('unlink')).code, 0)
  t.strictSame(await site.containerIds('shop'), containers, 'unlink keeps the stack')
  t.equal(await storedData(), DATA)
})

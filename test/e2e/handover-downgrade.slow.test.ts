// Goal: a leader of the previous release finishes the handovers that this build began, and this
// build then finds nothing left to change.
// Method: one deploy renames a service that has a port, renames one that has a volume, and moves a
// port to a new service. The successors' health checks fail until the cluster has been downgraded.
import t from 'tap'
import { untilReady } from '../load/upgrade.ts'
import { unpackProgram } from '../released/program.ts'
import { PREVIOUS_RELEASE } from '../released/releases.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { IMAGE, LabProject, sleeper } from './kept-data/project.ts'

const WAIT_MS = 90_000

const cluster = await clusterFor(t, 'handovers', { hosts: 2, managers: 1 })
const { hosts } = cluster.lab
const manager = cluster.firstHost()
const shop = new LabProject(cluster, manager, 'shop')

const web = (name: string, keys: object): object => ({
  image: IMAGE,
  command: ['web', '80'],
  environment: { VERSION: name },
  stop_grace_period: '1s',
  ...keys,
})
const store = sleeper('node.hostname==h2', { volumes: ['data:/data'] })
const HELD = { healthcheck: { test: 'test -e /ready', interval: '1s', start_period: '5m' } }

function define(services: object): void {
  shop.write({ 'compose.yml': JSON.stringify({ services, volumes: { data: {} } }) })
}

async function install(launcher?: string): Promise<void> {
  for (const host of hosts) {
    await cluster.stopDaemon(host)
    cluster.install(host, launcher)
    await cluster.startDaemon(host)
  }
  for (const host of hosts) await untilReady(cluster, host, [manager])
}

async function respondent(port: number): Promise<string> {
  const url = `http://${manager.address}:${port}/cgi-bin/whoami`
  const { stdout } = await manager.exec(['curl', '-s', '-m', '5', url])
  return /version=(\w+)/.exec(stdout)?.[1] ?? 'nothing'
}

const serviceNames = async (): Promise<string> =>
  (await cluster.rows(manager, 'service', 'ls'))
    .map(({ Name }) => String(Name))
    .sort()
    .join(' ')

const containerIds = async (): Promise<readonly string[]> =>
  (await Promise.all(['site', 'app', 'proxy', 'store'].map(name => shop.containers(name))))
    .flat()
    .map(({ id }) => id)

t.test('the previous release finishes a handover', async t => {
  define({
    web: web('web', { ports: ['8080:80'] }),
    app: web('app', { ports: ['8081:80'] }),
    db: store,
  })
  await shop.deploy()
  await shop.inside('db', 'echo kept > /data/file')
  define({
    site: web('site', { ports: ['8080:80'], ...HELD }),
    // The default order would interrupt this service's only replica, as the plan announces.
    app: web('app', { labels: { a: 'b' }, deploy: { update_config: { order: 'start-first' } } }),
    proxy: web('proxy', { ports: ['8081:80'], ...HELD }),
    store,
  })
  const [first] = await shop.containers('app')
  const deployed = shop.deploy('--prune', '--detach')
  const respondents = new Set<string>()
  const isReplaced = async (): Promise<boolean> => {
    respondents.add(`${await respondent(8080)} ${await respondent(8081)}`)
    return (await shop.containers('app')).every(({ id }) => id !== first?.id)
  }
  await until(isReplaced, WAIT_MS, () => shop.why('app'))
  await deployed
  for (const name of ['site', 'proxy']) await shop.container(name)
  t.same([...respondents], ['web app'], 'the old holders keep serving their ports')

  await install(await unpackProgram(PREVIOUS_RELEASE, manager.dir))
  t.equal(await respondent(8080), 'web', 'the renamed service serves until its successor is ready')
  for (const name of ['site', 'proxy']) await shop.inside(name, 'touch /ready')
  const state = async (): Promise<string> =>
    `${await respondent(8080)} ${await respondent(8081)}: ${await serviceNames()}`
  const finished = 'site proxy: shop_app shop_proxy shop_site shop_store'
  await until(async () => (await state()) === finished, WAIT_MS, state)
  t.equal(await shop.inside('store', 'cat /data/file'), 'kept')

  await install()
  await shop.deploy()
  t.equal(await state(), finished)
  const before = await containerIds()
  await shop.deploy()
  t.same(await containerIds(), before)
  t.equal(before.length, 4)
})

import { until } from '../../support/cluster.ts'
import { Registry } from '../docker/registry.ts'
import { SLEEPER, type CommandScenario, scenario } from './scenario.ts'

export const VOLUMES: readonly CommandScenario[] = [
  scenario('volume create', async c => {
    await c.ok('data', /^data\n$/)
    await c.fails('--opt colour=red odd', /colour/)
  }),
  scenario('volume ls', async c => {
    await c.skein(`service create --name db --mount type=volume,src=data,dst=/data ${SLEEPER}`)
    await c.ok('', /^data +local +h\d/m)
    await c.misused('--filter nope=1', /nope/)
  }),
  scenario('volume inspect', async c => {
    await c.ok('data', /"Name": "data"/)
    await c.fails('nope', /nope/)
  }),
  scenario('volume move', async c => {
    const to = /^data +local +h2/m.test(await c.skein('volume ls')) ? 'h3' : 'h2'
    await c.ok(`data --to ${to}`, new RegExp(to))
    await c.fails('data --to nope', /nope/)
  }),
  scenario('volume backup', async c => {
    const args = ['data', '--to', c.path('backups')]
    await c.fails('data', /--to/)
    await c.ok(args, /; verified/)
    await c.ok([...args, '--before', 'echo 1 > /data/dump'], /; verified/)
  }),
  scenario('volume backups', async c => {
    await c.ok('data', /^[\da-f]{8}/m)
    await c.fails('nope', /nope/)
  }),
  scenario('volume restore', async c => {
    await c.ok('data --as copy', /^copy$/m)
    await c.fails('data --as copy', /copy/)
    await c.fails('--set-aside data', /is not set aside/)
  }),
  scenario('stack backup', async c => {
    const app = {
      image: 'skein/tools:1',
      init: true,
      command: ['sleep', '100000'],
      volumes: ['/data'],
    }
    await c.skein(
      `deploy ${c.file('notes.yml', JSON.stringify({ name: 'notes', services: { app } }))}`,
    )
    await c.fails('notes', /--to/)
    await c.ok(['notes', '--to', c.path('backups')], /notes_app\.1-data-\w+: .*; verified/)
  }),
  scenario('stack backups', async c => {
    await c.ok('notes', /^\w{8} +20/m)
    await c.fails('nope', /nope/)
  }),
  scenario('stack restore', async c => {
    await c.fails('notes --snapshot nope', /nope/)
    await c.ok(
      'notes --dry-run',
      /discards everything written since.*\n {2}notes_app:\/data on h\d/,
    )
    await c.fails('notes', /skein stack restore --snapshot \w{8} notes --yes/)
    await c.ok('notes --yes', /was restored on h\d/)
  }),
  scenario('stack clone', async c => {
    await c.fails('nope trial', /stack nope not found/)
    await c.misused('notes trial --format json', /requires --dry-run/)
    await c.ok('notes trial --dry-run', /data as it is now: notes_app:\/data on h\d/)
    await c.ok('notes trial', /trial is up, and sealed/)
    await c.until('stack ls', /^trial +1 +sealed$/m)
    await c.fails('notes trial', /stack trial already exists/)
    await c.fails('notes past --at 30d', /no backup that old|no backup destination/)
    await c.skein('stack rm trial notes')
  }),
  scenario('volume failover', async c => {
    await c.fails('data --after 2m', /requires scheduled backups/)
    await c.fails('data', /its node is not down/)
    await c.misused('data --max-age 10m', /requires --after/)
    await c.ok('data --off', /automatic failover is disabled/)
  }),
  scenario('volume settle', async c => {
    for (const host of [c.h2, c.h3]) await host.docker('volume', 'create', 'twice')
    await c.until('volume ls', /twice +local +h\d.*h\d/)
    await c.ok('twice --node h2', /^twice\n$/)
    await c.fails('twice --node h1', /has no data/)
  }),
  scenario('volume accept', async c => {
    const mount = '--mount type=volume,src=pruned,dst=/data --constraint node.hostname==h2'
    await c.skein(`service create --name pruned ${mount} ${SLEEPER}`)
    await c.fails('pruned', /not known to be missing/)
    await c.skein('service rm pruned')
    const remove = () =>
      c.h2.docker('volume', 'rm', 'pruned').then(
        () => true,
        () => false,
      )
    await until(remove, 20_000, () => 'the volume is still in use')
    await c.skein(`service create --detach --name pruned ${mount} ${SLEEPER}`)
    await c.until('why pruned', /skein volume accept pruned --node h2/)
    await c.ok('pruned --node h2', /^pruned\n$/)
    await c.until('service ls', /pruned .* 1\/1/)
    await c.skein('service rm pruned')
  }),
  scenario('volume rm', async c => {
    await c.ok('copy', /^copy\n$/)
    await c.fails('data', /in use/)
    await c.skein('volume create remote')
    const token = await c.skein('token create remote --role admin')
    const env = { SKEIN_HOST: `https://${c.h1.address}:2443`, SKEIN_TOKEN: token }
    await c.ok('remote', /^remote\n$/, { on: c.h3, env })
  }),
  scenario('volume prune', async c => {
    await c.skein('service rm db')
    await c.skein('volume create unused')
    await c.ok('--all --force', /unused/)
    await c.failsWithoutDaemon('--all --force')
  }),
]

export const IMAGES: readonly CommandScenario[] = [
  scenario('image ls', async c => {
    await c.ok('', /skein\/tools/)
    await c.failsWithoutDaemon()
  }),
  scenario('image pull', async c => {
    const registry = await Registry.start(c.cluster.lab.client)
    const image = `${registry.at}/tools:1`
    const env = { DOCKER_CONFIG: c.path('registry-login') }
    const docker = ['--config', env.DOCKER_CONFIG]
    await c.h1.docker(...docker, 'login', '-u', registry.user, '-p', registry.password, registry.at)
    await c.h1.docker('tag', 'skein/tools:1', image)
    await c.h1.docker(...docker, 'push', image)
    await c.fails(`${image} h2`, /no basic auth credentials/)
    await c.ok(`--with-registry-auth ${image} h2`, /^h2: Downloaded newer image/, { env })
    await c.fails('skein/tools:1 nope', /node nope not found/)
    await c.failsWithoutDaemon('skein/tools:1')
  }),
  scenario('image push', async c => {
    await c.h1.docker('tag', 'skein/tools:1', 'skein/local:1')
    await c.ok('skein/local:1 h2', /h2: /)
    await c.fails('skein/nope:1', /nope/)
  }),
]

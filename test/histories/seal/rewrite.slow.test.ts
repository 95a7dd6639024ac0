// Goal: a copy runs its source's file without anything that reaches outside it, and so does every
// later deploy of that file.
// Method: run the real CLI and control API against simulated nodes, and judge the tasks with
// sharing.ts.
import { join } from 'node:path'
import t from 'tap'
import { TaskState } from '../../../proto/index.ts'
import { clone, COPY, run } from '../clone-fixture.ts'
import { STACK } from '../cluster.ts'
import { writeFile } from '../corpus.ts'
import {
  aSealCluster,
  deployAndClone,
  deployCopy,
  file,
  recordStarts,
  specOf,
  succeeds,
} from './fixture.ts'
import { mountedVolumes, sharing } from './sharing.ts'
import { runTrial } from './trial.ts'

const SHOP = {
  ...file(
    {
      web: {
        ports: ['8080:80'],
        'x-skein': { routes: ['shop.example.com'] },
        labels: { 'traefik.http.routers.shop.rule': 'Host(`shop.example.com`)' },
        networks: ['proxy', 'back'],
        dns: ['192.0.2.53'],
        logging: { driver: 'syslog' },
        secrets: ['password'],
        volumes: ['./data:/data', './data/cache:/cache', './site.conf:/etc/site.conf:ro'],
      },
      db: {
        networks: ['back'],
        volumes: ['rows:/rows', 'logs:/logs', '/etc/localtime:/etc/localtime'],
        deploy: { resources: { reservations: { memory: '1G' } } },
      },
      mail: { 'x-skein': { schedule: '* * * * *' } },
    },
    {
      networks: {
        proxy: { external: true },
        back: { name: 'backend', ipam: { config: [{ subnet: '172.30.0.0/24' }] } },
      },
      volumes: { rows: { name: 'rows' }, logs: { name: '${COMPOSE_PROJECT_NAME}-logs' } },
      secrets: { password: { name: 'password', file: './password' } },
    },
  ),
  'data/orders': 'production',
  'site.conf': 'listen 80',
  password: 'secret',
}

t.test('a copy and a later deploy of the same file share nothing with the source', async t => {
  const cluster = await aSealCluster(t)
  await succeeds(t, run(cluster, 'network create proxy'))
  const started = recordStarts(cluster)
  const output = await deployAndClone(t, cluster, SHOP)
  const dropped = /runs without: (.*)/.exec(output)?.[1] ?? ''
  for (const part of ['DNS servers (web)', 'labels (web)', 'log drivers (web)', 'ports (web)'])
    t.match(dropped, part)
  t.match(dropped, /network proxy \(trial_proxy replaces it\).*reservations \(db\), routes \(web\)/)
  t.match(dropped, /schedules \(mail\), subnets/)
  t.same(sharing(cluster, STACK, COPY), [])
  const volumes = ['trial_logs', 'trial_path-data', 'trial_rows']
  t.same([...mountedVolumes(cluster, COPY)].toSorted(), volumes)
  const db = specOf(cluster, 'trial_db')
  t.same(db?.task?.networks[0]?.aliases, ['db', 'app_db'])
  t.equal(db?.priority, -1_000_000)
  const secret = cluster.store.view(tx => tx.resolve('secret', 'trial_password'))
  t.equal(Buffer.from(secret.spec?.data ?? []).toString(), 'secret')

  const first = await succeeds(t, deployCopy(cluster))
  await cluster.run(130_000)
  t.same(sharing(cluster, STACK, COPY), [])
  t.same([...mountedVolumes(cluster, COPY)].toSorted(), volumes)
  t.same(started.toSorted(), ['trial_db', 'trial_web'], `nothing restarts or runs\n${first}`)
  const seeded = cluster.nodes.flatMap(({ disk }) => [
    ...(disk.volumes.get('trial_path-data')?.seeded.keys() ?? []),
  ])
  t.same(seeded, [], "production's directory is not copied again")
  t.notMatch(await succeeds(t, deployCopy(cluster)), 'runs without', 'the remark is not repeated')

  await succeeds(t, run(cluster, 'job run trial_mail'))
  t.equal(started.at(-1), 'trial_mail')

  const changed = SHOP['compose.yml' as keyof typeof SHOP].replace('web:1', 'web:2')
  await succeeds(t, deployCopy(cluster, { 'compose.yml': changed }))
  await succeeds(t, run(cluster, `stack rollback ${COPY} --to 1`))
  t.equal(specOf(cluster, 'trial_web')?.task?.container?.image, 'web:1')
  t.same(sharing(cluster, STACK, COPY), [])
})

t.test('the judge finds what an ordinary second stack shares', async t => {
  const cluster = await aSealCluster(t)
  const web = { volumes: ['./data:/data', 'rows:/rows'], ports: ['80'] }
  await succeeds(t, run(cluster, 'volume create rows'))
  await succeeds(t, cluster.deploy(file({ web }, { volumes: { rows: { external: true } } })))
  const compose = join(cluster.project, 'compose.yml')
  await succeeds(t, cluster.skein('deploy', '--force', '--name', COPY, '-f', compose))
  const found = sharing(cluster, STACK, COPY).join('\n')
  for (const fault of [/shares .*\/data/, /shares volume\/rows/, /open network/, /has ports/])
    t.match(found, fault)
})

const UNSEALABLE: Readonly<Record<string, readonly [object, string]>> = {
  outer: [{ volumes: ['outer:/data'] }, 'the external volume outer'],
  nfs: [{ volumes: ['nfs:/data:ro'] }, 'the volume app_nfs (nfs options)'],
  writer: [{ volumes: ['/srv/live:/data'] }, 'the host path /srv/live cannot'],
  reader: [{ volumes: ['/srv/live:/data:ro'] }, 'the host path /srv/live cannot'],
  sockets: [{ volumes: ['/srv/pg/run:/sock:ro'] }, 'the host path /srv/pg/run cannot'],
  socket: [
    { volumes: ['/var/run/docker.sock:/s:ro'] },
    'the host path /var/run/docker.sock cannot',
  ],
  root: [{ volumes: ['/:/host:ro'] }, 'the host path / cannot'],
  host: [{ network_mode: 'host' }, 'network mode host'],
  pid: [{ pid: 'host' }, 'pid mode host'],
  fixed: [{ networks: { own: { ipv4_address: '172.30.0.9' } } }, 'the static address 172.30.0.9'],
  admin: [{ cap_add: ['NET_ADMIN'] }, 'capability NET_ADMIN'],
  all: [{ privileged: true }, 'privileged mode'],
  device: [{ devices: ['/dev/fuse'] }, 'device /dev/fuse'],
}

t.test('what cannot be sealed is rejected by name, and can be left out', async t => {
  const cluster = await aSealCluster(t)
  await succeeds(t, run(cluster, 'volume create outer'))
  const entries = Object.entries(UNSEALABLE)
  const web = { depends_on: ['admin'], volumes: ['/etc/timezone:/etc/timezone:ro'] }
  const nfs = { driver_opts: { type: 'nfs', o: 'addr=192.0.2.1', device: ':/export' } }
  const top = {
    volumes: { outer: { external: true }, nfs },
    networks: { own: { ipam: { config: [{ subnet: '172.30.0.0/24' }] } } },
  }
  const services = { web, ...Object.fromEntries(entries.map(([key, [it]]) => [key, it])) }
  await succeeds(t, cluster.deploy(file(services, top), '--detach'))
  await cluster.run(70_000)

  const { exit, output } = await clone(cluster)
  t.equal(exit, 1)
  for (const [key, [, what]] of entries)
    t.match(output, new RegExp(`app_${key}: ${RegExp.escape(what)}.* --without ${key}\n`))
  t.notMatch(output, 'app_web')
  await succeeds(t, clone(cluster, entries.map(([key]) => `--without ${key}`).join(' ')))
  t.match(await succeeds(t, deployCopy(cluster)), 'service admin', 'the same file still deploys')
  t.same(sharing(cluster, STACK, COPY), [])

  for (const [key, [settings, what]] of entries) {
    const later = await deployCopy(cluster, file({ web: settings }, top))
    t.equal(later.exit, 1, key)
    t.match(later.output, what.replace('app_', 'trial_'))
  }
})

t.test('a copy cannot take the name of a service that is in no stack', async t => {
  const cluster = await aSealCluster(t)
  await succeeds(t, cluster.deploy(file({ db: {} })))
  await succeeds(t, run(cluster, `service create --name ${COPY} tool:1`))
  t.match(await clone(cluster), { exit: 1, output: /service trial would belong to stack trial/ })
})

t.test('two volumes never become one', async t => {
  const cluster = await aSealCluster(t)
  const volumes = { data: {}, other: { name: 'data' } }
  await succeeds(t, cluster.deploy(file({ db: { volumes: ['data:/a', 'other:/b'] } }, { volumes })))
  t.match(await clone(cluster), { exit: 1, output: /trial_data: app_data and data would both/ })
})

t.test("an explicit name with the copy's prefix is not taken for the copy's own", async t => {
  const cluster = await aSealCluster(t)
  const files = file(
    { db: { volumes: ['data:/a'] } },
    { volumes: { data: { name: 'trial_rows' } } },
  )
  await deployAndClone(t, cluster, file({ db: {} }))
  await succeeds(t, cluster.deploy(files))
  t.match(await deployCopy(cluster), { exit: 1, output: /volume trial_rows belongs to stack app/ })
  await succeeds(t, run(cluster, `stack rm ${COPY}`))
  t.match(await clone(cluster), { exit: 1, output: /uses the volume trial_rows/ })
})

t.test('the first start repeats no hook, migration or job', async t => {
  const cluster = await aSealCluster(t)
  const version = (migrate: string) =>
    file({
      db: { healthcheck: { test: 'true' }, volumes: ['/rows'] },
      migrate: { image: migrate, depends_on: { db: { condition: 'service_healthy' } } },
      seed: { deploy: { mode: 'replicated-job' } },
      api: {
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
        pre_start: [{ command: ['prepare'] }],
      },
    })
  const started = recordStarts(cluster)
  await deployAndClone(t, cluster, version('migrate:1'))
  await cluster.run(70_000)
  t.same(started, ['trial_db', 'trial_api'])
  t.match(await succeeds(t, run(cluster, `stack history ${COPY}`)), 'succeeded')
  await succeeds(t, deployCopy(cluster))
  t.same(started.slice(2), [], 'an unchanged file runs nothing')
  await succeeds(t, deployCopy(cluster, version('migrate:2')))
  t.same(started.slice(2), ['trial_migrate'])
})

t.test('the first start waits for the dependencies of a migration that it skips', async t => {
  const cluster = await aSealCluster(t)
  const files = file({
    db: { healthcheck: { test: 'true' } },
    migrate: { depends_on: { db: { condition: 'service_healthy' } } },
    api: { depends_on: { migrate: { condition: 'service_completed_successfully' } } },
  })
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => (task.serviceName === 'trial_db' ? TaskState.STARTING : outcome(task))
  }
  const started = recordStarts(cluster)
  await deployAndClone(t, cluster, files, '--detach')
  await cluster.run(30_000)
  t.same(started, ['trial_db'])
})

t.test('a trial of a project leaves out what the rejection names', async t => {
  const repository = join(t.testdir(), 'shop')
  const files = file({
    web: { volumes: ['./data:/data'] },
    agent: { network_mode: 'host', volumes: ['./state:/state'] },
  })
  writeFile(join(repository, 'state/id'), '1')
  writeFile(join(repository, 'compose.yml'), files['compose.yml'] ?? '')
  const { verdict, why } = await runTrial(repository, 'compose.yml')
  t.equal(verdict, 'sealed-without', why.join())
})

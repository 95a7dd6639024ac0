// Goal: a remote client's files are copied to containers, and later deploys update them without
// overwriting changes made by containers, even after a move or a restore.
// Method: use two managers, one with Docker Engine 20 (no subpath support) and one with Docker
// Engine 28. The external client deploys through the follower, with a role that is limited to the
// stack.
import { createHash, randomBytes } from 'node:crypto'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['rsync', 'restic'])
const cluster = await clusterFor(t, 'seed', { hosts: 2, managers: 2, engine: ['20', '28'] })
const { hosts, client } = cluster.lab
const [h1, h2] = hosts as readonly [Host, Host]
await cluster.run(
  h1,
  'role',
  'create',
  'shop',
  '--right',
  'view',
  '--right',
  'deploy',
  '--stack',
  'shop',
)
const token = await cluster.run(h1, 'token', 'create', '--role', 'shop', 'ci')
const admin = await cluster.run(h1, 'token', 'create', '--role', 'admin', 'laptop')

const PROJECT = '/home/ann/shop'
const VOLUME = 'shop_path-data'
const COMPOSE = `services:
  app:
    image: skein/tools:1
    command: sleep 100000
    stop_signal: SIGKILL
    volumes: [./data:/all:ro, ./data/db:/db, ./data/logs:/logs, ./data/app.conf:/etc/app.conf]
    deploy: { placement: { constraints: [node.labels.shop == yes] } }
`

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) client.disk.write(`${PROJECT}/${name}`, text)
}

async function deploy(as = token): Promise<string> {
  const command = cluster.command('-H', `https://${h2.address}:2443`, 'deploy')
  const env = { SKEIN_TOKEN: as, NO_COLOR: '1', CI: '1' }
  const result = await client.exec(command, { cwd: PROJECT, env, timeoutMs: 180_000 })
  // Once the container has changed db/rows, every deploy skips the client's version.
  const code = result.stderr.includes('(db/rows), because') ? 1 : 0
  if (result.code !== code) throw new Error(`deploy failed:\n${result.stdout}${result.stderr}`)
  return result.stdout + result.stderr
}

const containerOn = (host: Host): Promise<string> =>
  until(
    async () =>
      (await host.docker('ps', '-q', '-f', 'label=io.skein.service.name=shop_app')) || false,
    60_000,
    () => cluster.run(h1, 'service', 'ps', '--no-trunc', 'shop_app'),
  )

const inside = async (host: Host, script: string): Promise<string> =>
  host.docker('exec', await containerOn(host), 'sh', '-ec', script)

const allow = (host: Host): Promise<string> =>
  cluster.run(h1, 'node', 'update', '--label-add', 'shop=yes', host.name)

/** Deploys a new version of two files, one of which the container has modified. */
async function redeploy(host: Host, version: string, as = token): Promise<readonly unknown[]> {
  const before = await containerOn(host)
  write({ 'data/app.conf': `${version}\n`, 'data/db/rows': `${version}\n` })
  const isReported = /\(db\/rows\), because containers also changed/.test(await deploy(as))
  const isSameContainer = (await containerOn(host)) === before
  return [isReported, isSameContainer, await inside(host, 'cat /etc/app.conf /db/rows')]
}

await t.test('the first deploy seeds the volume, and subpaths work on Engine 20', async t => {
  const big = randomBytes(2_000_000).toString('hex')
  write({
    'compose.yml': COMPOSE,
    'data/app.conf': 'v1\n',
    'data/db/rows': 'v1\n',
    'data/big': big,
  })
  await client.exec(['chmod', '4751', `${PROJECT}/data/big`])
  const tracked = await client.exec(['sh', '-ec', 'git init -q; git add data'], { cwd: PROJECT })
  t.equal(tracked.code, 0, 'the project is a Git checkout')
  await allow(h1)
  await deploy()
  t.equal(
    await inside(h1, 'stat -c %a /all/big'),
    '751',
    'the setuid bit is dropped without the "host" permission',
  )
  t.equal(await inside(h1, 'cat /etc/app.conf; ls -A /db /logs | xargs'), 'v1\n/db: rows /logs:')
  t.equal(
    await inside(h1, 'ls -A /all /dev/.skein-volumes | xargs'),
    '/all: app.conf big db logs /dev/.skein-volumes:',
  )
  t.match(await inside(h1, 'sha256sum /all/big'), createHash('sha256').update(big).digest('hex'))
  await inside(h1, 'echo written >> /db/rows')
  t.same(await redeploy(h1, 'v2'), [true, true, 'v2\nv1\nwritten'])
})

await t.test('a backup finds a container that mounts only subpaths', async t => {
  write({ 'compose.yml': COMPOSE.replace('./data:/all:ro, ', '') })
  await deploy()
  const before = ['--before', 'echo dump > /logs/dump', '--pause']
  await cluster.run(h1, 'volume', 'backup', VOLUME, '--to', `${client.dir}/backups`, ...before)
  t.equal(await inside(h1, 'cat /logs/dump'), 'dump')
})

await t.test('the record of seeded files moves with the volume, in both directions', async t => {
  await allow(h2)
  for (const host of [h2, h1]) {
    await cluster.run(h1, 'volume', 'move', VOLUME, '--to', host.name)
    t.same(await redeploy(host, host.name), [true, true, `${host.name}\nv1\nwritten`])
  }
  t.equal(await inside(h1, 'cat /logs/dump'), 'dump')
})

await t.test('the record of seeded files is restored with the volume', async t => {
  await cluster.run(h1, 'stack', 'rm', 'shop')
  const mounted = async (): Promise<string> => (await h1.exec(['ls', '/run/skein-subpaths'])).stdout
  await until(async () => (await mounted()) === '', 60_000, mounted)
  const remove = (): ReturnType<Host['exec']> => cluster.skein(h1, 'volume', 'rm', VOLUME)
  await until(
    async () => (await remove()).code === 0,
    60_000,
    async () => (await remove()).stderr,
  )
  const from = ['--from', `${client.dir}/backups/${VOLUME}`, '--to', h2.name]
  await cluster.run(h1, 'volume', 'restore', VOLUME, '--as', VOLUME, ...from)
  write({ 'compose.yml': COMPOSE })
  await deploy(admin)
  t.same(await redeploy(h2, 'v3', admin), [true, true, 'v3\nv1\nwritten'])
  t.equal(await inside(h2, 'ls -A /all | xargs'), 'app.conf big db logs')
})

// Goal: a host with none of the required tools can become a node by running the Skein image. That
// node supports container networks, published ports, gRPC routes, volume moves and backups, and
// keeps its containers when the Skein container is replaced.
// Method: run the manual's commands on a lab host, while the other node runs the daemon as usual.
// Private directories are bind-mounted over the host paths that the manual uses.
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { ManualPage } from '../support/manual-page.ts'
import { NODE_MOUNTS, nodeInside } from '../support/node-inside.ts'
import { builtPackages, RUN_IMAGE } from '../support/packages.ts'
import { untilServed } from '../support/sites.ts'

const page = new ManualPage('docs/start/install.md')

/** curl must retry, because a task is reported as running before its server is listening. */
const FETCH = 'curl -sf --retry 9 --retry-connrefused --retry-delay 1 -m 20'.split(' ')

await ensurePackages(['rsync'])
const packages = await builtPackages()
const lab = await labFor(t, 'image', 2)
const [h1, h2] = lab.hosts as readonly [Host, Host]
const cluster = await Cluster.up(lab, { members: 1 })

/** Runs a shell script on the second host. */
async function run(script: string): Promise<string> {
  const { code, stdout, stderr } = await h2.exec(['bash', '-ec', `cd ${packages}; ${script}`], {
    timeoutMs: 300_000,
  })
  if (code !== 0) throw new Error(`exit ${code}: ${script}\n${stdout}${stderr}`)
  return stdout.trim()
}

const isReady = (): Promise<true> =>
  until(
    async () =>
      (await cluster.rows(h1, 'node', 'ls')).some(
        row => row['Hostname'] === 'h2' && row['Status'] === 'Ready',
      ) || undefined,
    60_000,
    () => run('docker logs --tail 20 skein 2>&1'),
  )

t.test('a node that runs the image joins a cluster', async t => {
  for (const dir of ['/etc/skein', '/var/lib/skein'])
    await run(`mkdir -p ${dir} ${h2.dir}${dir}; mount --bind ${h2.dir}${dir} ${dir}`)
  t.match(await run(page.typed('docker load < skein-*-image-*.tar')), /skein:latest/)
  await run(page.typed(RUN_IMAGE))
  const skein = page.typed('docker exec -i skein skein')
  await until(
    () => run(`${skein} info`),
    60_000,
    () => run('docker logs --tail 20 skein 2>&1'),
  )
  const doctor = await run(`${skein} doctor || true`)
  t.notMatch(doctor, /^fault +(programs|kernel|engine)/m)
  t.notMatch(doctor, /is missing/)
  t.match(doctor, /^ok +proxy +HAProxy/m)
  for (const tool of [
    'conntrack',
    'bwrap',
    'find',
    'git',
    'git-lfs',
    'iptables',
    'restic',
    'rsync',
    'wg',
    'wireguard-go',
  ])
    await run(`docker exec skein ${tool} ${tool === 'restic' ? 'version' : '--version'}`)
  await run(`${skein} swarm join --token ${await cluster.token('worker')} ${h1.address}:2377`)
  await isReady()
})

t.test("containers on the image's node share networks with those on other nodes", async t => {
  await cluster.run(h1, 'network', 'create', 'blue')
  const create = async (name: string, host: Host): Promise<string> => {
    const place = ['--constraint', `node.hostname==${host.name}`, '--network', 'blue']
    await cluster.run(h1, 'service', 'create', '--name', name, ...place, 'skein/tools:1', 'web')
    return host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${name}`)
  }
  const [here, there] = [await create('near', h1), await create('far', h2)]
  t.match(await h1.docker('exec', here, ...FETCH, 'http://far'), there)
  t.match(await h2.docker('exec', there, ...FETCH, 'http://near'), here)

  await run('docker rm -f skein')
  await run(RUN_IMAGE)
  await isReady()
  t.match(await h1.docker('exec', here, ...FETCH, 'http://far'), there)
})

t.test("volumes can be moved to and from the image's node, and backed up there", async t => {
  const [volumes, backups] = [`${h2.dir}/data/volumes`, `${h2.dir}/backups`]
  // The lab's engine stores its volumes in a non-default directory.
  const mounts = [volumes, backups].map(dir => `-v ${dir}:${dir}`).join(' ')
  await run(`docker rm -f skein; mkdir -p ${backups}`)
  await run(RUN_IMAGE.replace(/skein$/, `${mounts} skein`))
  await isReady()
  const script = 'test -e /data/from || cat /proc/sys/kernel/random/uuid > /data/from; sleep 100000'
  const create = 'service create --name db --constraint node.hostname==h1 --stop-signal SIGKILL'
  const mount = ['--mount', 'type=volume,source=data,target=/data']
  await cluster.run(h1, ...create.split(' '), ...mount, 'skein/tools:1', 'sh', '-c', script)
  const update = 'service update --constraint-rm node.hostname==h1 db'
  await cluster.run(h1, ...update.split(' '))
  const from = async (host: Host): Promise<string> => {
    const id = await until(
      async () =>
        (await host.docker('ps', '-q', '--filter', 'label=io.skein.service.name=db')) || undefined,
      20_000,
      () => `db is not running on ${host.name}`,
    )
    return host.docker('exec', id, 'cat', '/data/from')
  }
  const written = await from(h1)
  await cluster.run(h1, 'volume', 'move', 'data', '--to', 'h2')
  t.equal(await from(h2), written)
  t.match(await cluster.run(h1, 'volume', 'backup', 'data', '--to', backups), /verified$/)
  t.match(await run(`ls ${backups}/data`), /snapshots/, 'the host has the backup')
  await cluster.run(h1, 'volume', 'move', 'data', '--to', 'h1')
  t.equal(await from(h1), written)
})

t.test("the image's node updates the host's packet filter, so published ports work", async t => {
  const rules = 'iptables -S DOCKER-USER'
  t.equal(await run(`docker exec skein ${rules}`), await run(rules))
  const create = 'service create --name open --publish 8090:80 --constraint node.hostname==h1'
  await cluster.run(h1, ...create.split(' '), 'skein/tools:1', 'web')
  t.match((await h1.exec([...FETCH, `http://${h2.address}:8090`])).stdout, /\w/)
})

t.test("the image's proxy serves gRPC", async t => {
  const script = join(h1.dir, 'grpc-peer.cjs')
  const entryPoints = [join(import.meta.dirname, '../support/grpc-peer.ts')]
  buildSync({ entryPoints, outfile: script, bundle: true, platform: 'node' })
  const create = 'service create --name api --constraint node.hostname==h1 --stop-signal SIGKILL'
  const mounts = [...NODE_MOUNTS, `--mount=type=bind,source=${script},target=/peer.cjs,readonly`]
  const command = ['skein/tools:1', ...nodeInside(), '/peer.cjs', 'serve', '50051']
  const route = ['--route', 'api.test:50051,h2c']
  await cluster.run(h1, ...create.split(' '), ...mounts, ...route, ...command)
  const rootPem = await cluster.run(h1, 'certificate', 'authority')
  // A gRPC server rejects other content types.
  await untilServed(lab, 'https://api.test/', rootPem, { status: '415', hosts: [h2] })
  const call = async (): Promise<unknown> =>
    JSON.parse((await h2.exec([process.execPath, script, 'call', 'api.test', rootPem])).stdout)
  t.strictSame(await call(), { replies: [50_000], chats: [30] })

  // After a reload, the task's server comes from the configuration file.
  const worker = (): Promise<string> => run('ss -Hltnp sport = :443 | grep -o "pid=[0-9]*"')
  const before = await worker()
  await cluster.run(h1, 'proxy', 'update', '--idle-timeout', '5m')
  await until(
    async () => (await worker()) !== before,
    60_000,
    () => 'the proxy was not reloaded',
  )
  t.strictSame(await call(), { replies: [50_000], chats: [30] }, 'after a reload')
})

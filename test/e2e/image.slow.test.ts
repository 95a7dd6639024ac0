// Goal: a host with none of the required tools can become a node by running the Skein image. That
// node supports container networks, published ports, gRPC routes, volume moves, backups, restores
// and checkpoints, and keeps its containers when the Skein container is replaced.
// Method: run the manual's commands on a lab host, while the other node runs the daemon as usual.
// Private directories are bind-mounted over the host paths that the manual uses.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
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

await ensurePackages(['acl', 'e2fsprogs', 'rsync', 'xfsprogs'])
const packages = await builtPackages()
const lab = await labFor(t, 'image', 2, { engineDiskMiB: 4096, engineFileSystem: 'xfs' })
const [h1, h2] = lab.hosts as readonly [Host, Host]
const cluster = await Cluster.up(lab, { members: 1 })
const [volumes, backups] = [`${h2.dir}/data/volumes`, `${h2.dir}/backups`]
/** The lab's engine stores its volumes in a non-default directory. */
const RUN_WITH_VOLUMES = RUN_IMAGE.replace(
  /skein$/,
  `-v ${volumes}:${volumes} -v ${backups}:${backups} skein`,
)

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
  await run(`docker rm -f skein; mkdir -p ${backups}`)
  await run(RUN_WITH_VOLUMES)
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

t.test(
  'a move to a nearly full disk separates hard links that the source has separated',
  async t => {
    // Files are updated in place if one is larger than half of the free space.
    const freeBytes = Number(await run(`df -B1 --output=avail ${volumes} | tail -1`))
    // The task replaces one of the links when it stops, which is between the move's two passes.
    const script = `cd /data; trap 'echo replaced > new; mv new b; exit' TERM
    test -e a || { echo original > a; ln a b; truncate -s ${Math.ceil(freeBytes * 0.51)} large; }
    sleep 100000 & wait`
    const create = 'service create --name links --constraint node.hostname==h1'
    const mount = ['--mount', 'type=volume,source=links,target=/data']
    await cluster.run(h1, ...create.split(' '), ...mount, 'skein/tools:1', 'sh', '-c', script)
    await cluster.run(h1, ...'service update --constraint-rm node.hostname==h1 links'.split(' '))
    const links = await h1.exec(['stat', '-c', '%h', `${h1.dir}/data/volumes/links/_data/b`])
    t.equal(links.stdout, '2\n')
    await cluster.run(h1, 'volume', 'move', 'links', '--to', 'h2')
    t.equal(await run(`cd ${volumes}/links/_data; rm large; cat a b`), 'original\nreplaced')
  },
)

t.test("a backup and a restore keep the ACL of the volume's root directory", async t => {
  const acl = (volume: string): Promise<string> => run(`getfacl -cn ${volumes}/${volume}/_data`)
  await run(`setfacl -m u:1234:rx,d:u:1234:r ${volumes}/links/_data`)
  t.match(await cluster.run(h1, 'volume', 'backup', 'links', '--to', backups), /verified$/)
  await cluster.run(h1, 'volume', 'restore', '--as', 'restored', 'links')
  t.match(await acl('restored'), /^user:1234:r-x$.*^default:user:1234:r--$/ms)
  t.equal(await run(`cat ${volumes}/restored/_data/a`), 'original')
})

t.test('a backup waits for the lock of a restic that is still running', async t => {
  // restic holds an exclusive lock while it waits for the new password.
  const holder = `echo "skein-backup.$(uname -n)" >/proc/sys/kernel/hostname; mkfifo /tmp/password
    exec restic --no-cache -r ${backups}/links key passwd --new-password-file /tmp/password`
  await run(`docker exec -d -e RESTIC_PASSWORD=skein skein unshare --uts sh -c '${holder}'`)
  const locks = (): Promise<string> => run(`ls ${backups}/links/locks`)
  const lock = await until(
    async () => /^[0-9a-f]{64}$/.exec(await locks())?.[0],
    20_000,
    () => 'restic has no lock',
  )
  const backup = cluster.run(h1, 'volume', 'backup', 'links')
  t.equal(await Promise.race([backup, setTimeout(20_000, 'waiting')]), 'waiting')
  t.match(await locks(), lock)
  await run("docker exec skein sh -c 'echo skein > /tmp/password'")
  t.match(await backup, /verified$/)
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

t.test('a checkpoint on XFS shares its blocks, and a rollback restores it', async t => {
  // A lab host has no PID 1 of its own, whose mounts the pause watchdog could use. Without
  // `--pid host`, it uses the container's.
  await run(`docker rm -f skein; ${RUN_WITH_VOLUMES.replace(' --pid host', '')}`)
  await isReady()
  const file = join(h1.dir, 'notes.yml')
  const app = {
    image: 'skein/tools:1',
    command: ['sleep', '100000'],
    stop_signal: 'SIGKILL',
    network_mode: 'none',
    volumes: ['data:/data'],
    deploy: { placement: { constraints: ['node.hostname==h2'] } },
  }
  writeFileSync(file, JSON.stringify({ services: { app }, volumes: { data: {} } }))
  await cluster.run(h1, 'stack', 'deploy', '-c', file, 'notes')
  const note = `${volumes}/notes_data/_data/note`
  await run(`seq 10000 > ${note}; sync ${note}`)
  await cluster.run(h1, 'stack', 'checkpoint', 'notes')
  t.match(await run(`/usr/sbin/filefrag -v ${note}`), 'shared')
  await run(`echo later > ${note}`)
  const id = await cluster.run(h1, 'stack', 'checkpoints', '--quiet', 'notes')
  await cluster.run(h1, 'stack', 'rollback', '--checkpoint', id, '--yes', 'notes')
  t.equal(await run(`tail -1 ${note}`), '10000')
})

// Goal: deploys and logs do not fill a node's disk, and a node that is nearly full anyway receives
// no new tasks, says why, and recovers.
// Method: runs two hosts, one with each image store, whose engines keep their data on a small
// tmpfs. The images are built on h1 and exist in no registry.
import { join } from 'node:path'
import t from 'tap'
import { waitingArchive } from '../../daemon/api/docker/images/waiting-program.ts'
import type { Host } from '../lab/lab.ts'
import { buildImages, loadImages } from '../lab/images.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { ensurePackages } from '../lab/install.ts'

const MIB = 1024 * 1024
const DISK_MIB = 160
const IMAGE_MIB = 5
/** Space on h1 that is in use from the start. h2 needs none, because it stores each image twice. */
const USED_MIB = 70
/** Together, the images are larger than the free space. */
const DEPLOYS = 20
const REVISIONS = 3

const lab = await labFor(t, 'disk', 2, { engine: ['28', '29'] })
const [h1, h2] = [lab.host('h1'), lab.host('h2')]
const dataOf = (host: Host): string => join(host.dir, 'data')

async function sh(host: Host, script: string): Promise<string> {
  const options = { cwd: '/srv', timeoutMs: 120_000 }
  const { code, stdout, stderr } = await host.exec(['bash', '-ec', script], options)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trim()
}
const freeMib = async (host: Host): Promise<number> =>
  Number(await sh(host, `df --output=avail -B1 ${dataOf(host)} | tail -1`)) / MIB
/** Uses up the host's disk with a file that Skein cannot remove. */
const fill = async (host: Host, leftMib: number): Promise<string> => {
  const kib = Math.floor(((await freeMib(host)) - leftMib) * 1024)
  return sh(host, `fallocate -l ${kib}K "$(mktemp ${dataOf(host)}/filler.XXXX)"`)
}
const imageIds = async (host: Host): Promise<readonly string[]> =>
  (await host.docker('images', '-aq', '--no-trunc')).split('\n')

/** Images that a user created directly on each engine: one with a tag and one without. */
const own = new Map<Host, readonly string[]>()
const program = (await waitingArchive(process.arch === 'x64' ? 'amd64' : process.arch)) ?? ''
await Promise.all(
  lab.hosts.map(async host => {
    await host.stopEngine()
    await sh(host, `mount -t tmpfs -o size=${DISK_MIB}m disk ${dataOf(host)}`)
    await host.startEngine()
    host.disk.write('/srv/wait.tar', program)
    const ids = await sh(host, 'docker import wait.tar mine; docker import -m other wait.tar')
    own.set(host, ids.split('\n'))
  }),
)
const daemonArgs = ['--min-free-mib', '1', '--task-log-max-size', '20k']
const cluster = await Cluster.up(lab, { managers: 1, daemonArgs })
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
await skein('swarm', 'update', '--revision-limit', String(REVISIONS))

// Nothing listens on this port, so registry lookups fail immediately.
const APP = `${h1.address}:5000/app`
const DOCKER = 'docker -H unix:///run/skein/skein.sock'
h1.disk.write('/srv/app/Dockerfile', 'FROM scratch\nCOPY wait blob /\nCMD ["/wait"]\n')
await sh(h1, `tar -xf wait.tar -C app; ${DOCKER} import -m base wait.tar base`)

/** Creates a new image through Skein, using BuildKit, the classic builder or an import. */
function build(round: number, name: string): Promise<string> {
  const commands: Readonly<Record<number, string>> = {
    1: `${DOCKER} build -q -t ${name} app`,
    6: `DOCKER_BUILDKIT=0 ${DOCKER} build -q -t ${name} app`,
  }
  const command = commands[round % 10] ?? `tar -cC app wait blob | ${DOCKER} import - ${name}`
  return sh(h1, `head -c ${IMAGE_MIB}M /dev/urandom > app/blob; ${command}`)
}

const untilRunning = (service: string, count: number): Promise<boolean> =>
  until(
    async () => (await cluster.running(h1, service)).length === count,
    20_000,
    () => skein('service', 'ps', '--no-trunc', service),
  )
const updateStatus = (): Promise<string> =>
  skein('service', 'inspect', '--format', '{{json .UpdateStatus}}', 'app')
const untilUpdate = (pattern: RegExp): Promise<boolean> =>
  until(async () => pattern.test(await updateStatus()), 20_000, updateStatus)

const built: string[] = []

t.test(`${DEPLOYS} deploys do not fill the disks`, async t => {
  await fill(h1, DISK_MIB - USED_MIB)
  for (let round = 0; round < DEPLOYS; round++) {
    // Some pipelines reuse one tag, and others give each build its own.
    const name = round % 2 === 0 ? `${APP}:latest` : `${APP}:${round}`
    built.push(await build(round, name))
    if (round === 0) {
      const create = ['--name', 'app', '--mode', 'global', '--stop-signal', 'SIGKILL']
      const update = ['--update-parallelism', '0', '--update-monitor', '1ms']
      await skein('service', 'create', '-d', ...create, ...update, name, '/wait')
      await untilRunning('app', 2)
    } else {
      await skein('service', 'update', '-d', '--image', name, 'app')
      await untilUpdate(/"completed"/)
    }
  }
  t.equal((await cluster.running(h1, 'app')).length, 2)
  for (const host of lab.hosts) {
    await until(
      async () => (await freeMib(host)) >= 0.15 * DISK_MIB,
      20_000,
      () => `${host.name} is still above the high watermark`,
    )
    const present = await imageIds(host)
    t.same(own.get(host)?.filter(id => present.includes(id)).length, 2, "keeps the user's images")
  }
  const present = await imageIds(h1)
  const left = built.filter(id => present.includes(id))
  t.same(left, built.slice(-left.length), 'removes the oldest builds first')
  t.ok(left.length > REVISIONS + 1, `stops at the low watermark, with ${left.length} builds`)
})

t.test('a full node recovers after a restart', async t => {
  await cluster.stopDaemon(h2)
  await fill(h2, 2)
  await cluster.startDaemon(h2)
  const pinned = ['--name', 'pinned', '--constraint', 'node.hostname==h2', '--stop-signal', 'KILL']
  await skein('service', 'create', '-d', ...pinned, `${APP}:${DEPLOYS - 1}`, '/wait')
  await until(
    async () => (await freeMib(h2)) >= 0.2 * DISK_MIB,
    20_000,
    () => 'h2 did not reach the low watermark',
  )
  t.ok(await untilRunning('pinned', 1))
})

t.test('a database restarts on a nearly full disk, and moves off a full one', async t => {
  await ensurePackages(['restic', 'rsync'])
  const untilStatus = (pattern: RegExp): Promise<boolean> =>
    until(
      async () => pattern.test(await skein('node', 'ls')),
      30_000,
      () => skein('node', 'ls'),
    )
  const container = (): Promise<string> => h2.docker('ps', '-q', '--filter', 'name=db[.]1')
  const options = '--name db --stop-signal KILL --restart-delay 0s --mount src=data,dst=/data'
  const onH2 = 'node.hostname==h2'
  await skein(
    'service',
    'create',
    '-d',
    ...options.split(' '),
    '--constraint',
    onH2,
    `${APP}:${DEPLOYS - 1}`,
    '/wait',
  )
  await untilRunning('db', 1)
  await skein('service', 'update', '-d', '--constraint-rm', onH2, 'db')
  await sh(h2, `echo kept > ${dataOf(h2)}/volumes/data/_data/row`)
  // Leave nothing that the node could remove to end its disk pressure.
  await sh(h2, 'docker container prune -f; docker image prune -af')
  const fillUntil = (leftMib: number, status: RegExp): Promise<boolean> =>
    until(
      async () => {
        if ((await freeMib(h2)) > leftMib + 0.01) await fill(h2, leftMib).catch(() => '')
        return status.test(await skein('node', 'ls'))
      },
      40_000,
      () => skein('node', 'ls'),
    )
  const crash = (id: string) => h2.docker('kill', id)
  const backUp = () => skein('volume', 'backup', 'data', '--stop', '--to', join(h2.dir, 'backups'))
  for (const stop of [crash, backUp]) {
    // The engine releases the space of removed images in the background, so refill the disk.
    await fillUntil(4, /h2 +Ready \(disk pressure\)/)
    const stopped = await container()
    await stop(stopped)
    await until(
      async () => ![stopped, ''].includes(await container()),
      20_000,
      () => skein('service', 'ps', '--no-trunc', 'db'),
    )
  }

  await fillUntil(0, /h2 +Unable/)
  t.match((await cluster.skein(h1, 'volume', 'failover', 'data')).stderr, /skein volume move data/)
  t.match(
    (await cluster.skein(h1, 'node', 'drain', '--dry-run', '--move-data', 'h2')).stdout,
    /data.*h1/,
  )
  await skein('volume', 'move', 'data', '--to', 'h1')
  t.equal(await sh(h1, `cat ${dataOf(h1)}/volumes/data/_data/row`), 'kept')
  await untilRunning('db', 1)
  await skein('service', 'rm', 'db')
  await until(
    async () => (await h1.docker('ps', '-aq', '--filter', 'name=db[.]1')) === '',
    20_000,
    () => 'the container of db was not removed',
  )
  await sh(h2, `rm ${dataOf(h2)}/filler.*`)
  await untilStatus(/h2 +Ready +Active/)
})

t.test('a node that stays full gets no tasks', async t => {
  const running = (): Promise<string> => h1.docker('ps', '-q')
  const before = await running()
  // Take the space that the collection frees, until only protected images are left.
  await until(
    async () => {
      if ((await freeMib(h1)) > 5) await fill(h1, 4)
      // Tagging an image makes the node measure its disk immediately.
      await sh(h1, `${DOCKER} tag base base`)
      const left = (await imageIds(h1)).filter(id => built.includes(id))
      if (new Set(left).size > REVISIONS || (await freeMib(h1)) > 5) return false
      return /revisions need images/.test(await skein('node', 'inspect', '--pretty', 'h1'))
    },
    60_000,
    () => 'h1 does not report disk pressure',
  )
  const pinned = ['--name', 'late', '--constraint', 'node.hostname==h1', '--stop-signal', 'KILL']
  await skein('service', 'create', '-d', ...pinned, `${APP}:${DEPLOYS - 1}`, '/wait')
  await until(
    async () =>
      /disk nearly full on 1 node/.test(await skein('service', 'ps', '--no-trunc', 'late')),
    10_000,
    () => skein('service', 'ps', '--no-trunc', 'late'),
  )
  t.match((await cluster.skein(h1, 'why', 'late')).stdout, /h1.*disk pressure: .* is nearly full/)
  t.match(await skein('node', 'ls'), /h1 +Ready \(disk pressure\)/)
  const doctor = await h1.exec(cluster.command('doctor'))
  t.match(doctor.stdout, /fault +disk .*accepts no new tasks/)
  const present = await imageIds(h1)
  t.same(
    built.filter(id => present.includes(id)),
    built.slice(-REVISIONS),
    'keeps exactly the builds that stored revisions need',
  )
  t.match(await h1.docker('images', '--format', '{{.Repository}}'), /^base$/m, 'keeps a last copy')
  t.equal(own.get(h1)?.filter(id => present.includes(id)).length, 2, "keeps the user's images")
  await skein('service', 'update', '-d', '--image', `${APP}:latest`, 'app')
  await untilUpdate(/waiting for disk space/)
  t.equal(await running(), before, 'running tasks stay, even during an update')

  await sh(h1, `rm ${dataOf(h1)}/filler.*`)
  await untilRunning('late', 1)
  await untilUpdate(/"completed"/)
  const events = await skein('events', '--since', '1h', '--until', '0s', '--filter', 'type=node')
  t.match(events, /disk-pressure[^]*disk-recovered/)
})

t.test('logs are rotated', async t => {
  await loadImages(h1, await buildImages(() => undefined))
  const logConfig = async (name: string, ...flags: string[]): Promise<unknown> => {
    const script = 'seq 2000; echo end; exec sleep 1000'
    const where = ['--name', name, '--constraint', 'node.hostname==h1']
    await skein('service', 'create', '-d', ...where, ...flags, 'skein/tools:1', 'sh', '-c', script)
    await untilRunning(name, 1)
    const id = await h1.docker('ps', '-q', '--filter', `name=${name}`)
    return JSON.parse(await h1.docker('inspect', '-f', '{{json .HostConfig.LogConfig.Config}}', id))
  }
  t.strictSame(await logConfig('chatty'), { 'max-size': '20k', 'max-file': '3' })
  const lines = await until(
    async () => {
      const logs = await skein('service', 'logs', '--raw', 'chatty')
      return logs.endsWith('end') && logs.split('\n').slice(0, -1).map(Number)
    },
    10_000,
    () => 'the log has no last line',
  )
  const first = 2001 - lines.length
  t.ok(lines.length > 500 && first > 1, 'has the lines of all retained files, but not the oldest')
  t.ok(lines.every((line, i) => line === first + i))
  // Write 150 kB of log entries while a client is following the log.
  const id = await h1.docker('ps', '-q', '--filter', 'name=chatty')
  const write = 'for i in $(seq 20); do seq 100; sleep 0.1; done; echo last'
  const follow = cluster.command('service', 'logs', '--raw', '-f', '--tail', '1', 'chatty')
  const { pid } = await h1.spawn(follow, { logFile: h1.disk.locate('/srv/followed') })
  const untilFollowed = (line: string): Promise<boolean> =>
    until(
      async () => h1.disk.read('/srv/followed').endsWith(`${line}\n`),
      20_000,
      () => `the followed log does not end with "${line}"`,
    )
  await untilFollowed('end')
  await h1.docker('exec', id, 'sh', '-c', `{ ${write}; } > /proc/1/fd/1`)
  await untilFollowed('last')
  process.kill(pid)
  t.ok(h1.disk.read('/srv/followed').split('\n').length > 1_000, 'follows across rotations')
  t.strictSame(await logConfig('custom', '--log-opt', 'tag=x'), { tag: 'x' })

  await h1.stopEngine()
  await sh(h1, `echo '{"log-opts": {"max-size": "1g"}}' > /etc/docker/daemon.json`)
  await h1.startEngine()
  t.strictSame(await logConfig('engine'), { 'max-size': '1g' })
})

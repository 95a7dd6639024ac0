// Goal: a task's volumes are consistent with each other after a restore, pausing the task does not
// fail its health check, and engine events reveal containers that write during the pause.
// Method: use one lab host and a service that appends a sequence of numbers to two volumes, writing
// each number to the first volume and then to the second.
import { once } from 'node:events'
import Dockerode from 'dockerode'
import t from 'tap'
import { dockerVolumes } from '../../agent/volumes/engine-volumes.ts'
import { whileQuiesced } from '../../agent/volumes/quiesce.ts'
import { sleep, systemClock } from '../../runtime/clock.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['restic'])
const cluster = await clusterFor(t, 'sets', { hosts: 1, managers: 1 })
const [host] = cluster.lab.hosts
if (!host) throw new Error('the lab has no host')

const IMAGE = 'skein/tools:1'
const WRITER = 'i=0; while :; do i=$((i+1)); echo $i >> /a/log; echo $i >> /b/log; sleep 0.02; done'
const skein = (words: string, ...more: readonly string[]): Promise<string> =>
  cluster.run(host, ...words.split(' '), ...more)
const docker = async (words: string, ...more: readonly string[]): Promise<string> =>
  (await host.docker(...words.split(' '), ...more)).trim()
const container = (): Promise<string> => docker('ps -q --filter label=io.skein.service.name=db')

async function latest(volume: string): Promise<{ SetID: string; PausedMs: number }> {
  return JSON.parse(await skein(`volume inspect ${volume} --format`, '{{json .Backup.Latest}}'))
}

/**
 * Pauses the containers that use volume `va`, as the agent does for a backup, and calls the
 * `during` callback on the first attempt.
 * @returns the number of attempts
 */
async function attemptsWith(during: () => Promise<unknown>): Promise<number> {
  const volumes = dockerVolumes(new Dockerode({ socketPath: host?.dockerSocket }))
  const deps = {
    clock: systemClock,
    fs: new MemoryFs(),
    volumes,
    stateDir: '/s',
    claimed: new Set<string>(),
  }
  const { signal } = new AbortController()
  let attempts = 0
  await whileQuiesced(
    deps,
    { pause: ['va'], stop: [], limitMs: 60_000, signal, onPhase() {} },
    async () => {
      if (++attempts === 1) await during()
    },
  )
  return attempts
}

t.test('captures two volumes at the same instant without restarting their task', async t => {
  const mounts = '--mount type=volume,source=va,target=/a --mount type=volume,source=vb,target=/b'
  const health = [
    '--health-interval',
    '2s',
    '--health-retries',
    '2',
    '--health-cmd',
    '[ ! -e /sick ]',
  ]
  await skein(
    `service create --name db --stop-grace-period 1s ${mounts}`,
    ...health,
    IMAGE,
    'sh',
    '-c',
    WRITER,
  )
  const before = await container()
  const to = `--to ${host.dir}/backups --pause`
  await skein(`volume backup va ${to} --detach --before`, 'touch /a/dump')
  await skein(`volume backup vb ${to}`)
  const [a, b] = [await latest('va'), await latest('vb')]
  t.match(a.SetID, /^\w+$/)
  t.equal(b.SetID, a.SetID)
  t.comment(`paused for ${a.PausedMs} ms`)
  t.equal(await container(), before)

  for (const name of ['va', 'vb']) await skein(`volume restore ${name} --as ${name}2`)
  const count = 'ls /a/dump >/dev/null && wc -l < /a/log && wc -l < /b/log'
  const lines = await docker(`run --rm -v va2:/a -v vb2:/b ${IMAGE} sh -c`, count)
  const [inA = 0, inB = 0] = lines.split('\n').map(Number)
  t.ok(inB > 0 && [0, 1].includes(inA - inB), `${inA} and ${inB} lines`)
})

t.test('retries the read only if a container with write access ran during the pause', async t => {
  const before = await container()
  t.equal(await attemptsWith(() => docker(`run --rm -v va:/a:ro ${IMAGE} sleep 3`)), 1)
  t.equal(await attemptsWith(() => docker(`run --rm -v va:/a ${IMAGE} true`)), 2)
  await sleep(systemClock, 3_000)
  t.equal(await container(), before)
})

for (const signal of ['SIGSTOP', 'SIGKILL'] as const)
  t.test(`a pause ends although the daemon has received ${signal}`, async t => {
    const id = await container()
    const own = await docker(`run -d -v va:/a ${IMAGE} sleep 600`)
    await docker(`pause ${own}`)
    const state = (id: string): Promise<string> => docker(`inspect -f {{.State.Status}} ${id}`)
    const pid = cluster.daemonPid(host)
    const engine = new Dockerode({ socketPath: host.dockerSocket })
    const events = await engine.getEvents({ filters: { event: ['pause'], container: [id] } })
    const backup = cluster.skein(host, 'volume', 'backup', 'va')
    await once(events, 'data')
    process.kill(pid, signal)
    const sinceMs = performance.now()
    await until(
      async () => (await state(id)) === 'running',
      20_000,
      () => 'the task is still paused',
    )
    t.comment(`resumed after ${Math.round(performance.now() - sinceMs)} ms`)
    t.equal(await state(own), 'paused', "the user's pause continues")
    if (signal === 'SIGSTOP') {
      const pausedAgain = once(events, 'data')
      process.kill(pid, 'SIGCONT')
      await t.resolves(pausedAgain, 'the changes are read again')
      t.match(await backup, { code: 0 })
    } else {
      await cluster.startDaemon(host)
      await backup
      await skein('volume backup va')
    }
    t.equal(await state(id), 'running')
    await docker(`rm -f ${own}`)
  })

t.test('a container that --stop is stopping starts again without the daemon', async t => {
  // `sleep` ignores SIGTERM as process 1, so the daemon dies while the stop is in progress.
  const own = await docker(`run -d --stop-timeout 4 -v vs:/a ${IMAGE} sleep 600`)
  const state = (): Promise<string> =>
    docker('inspect -f', '{{.State.Status}} {{.State.StartedAt}}', own)
  const before = await state()
  await until(
    async () => (await skein('volume ls')).includes('vs'),
    20_000,
    () => 'the volume is not listed',
  )
  const engine = new Dockerode({ socketPath: host.dockerSocket })
  const events = await engine.getEvents({ filters: { event: ['kill'], container: [own] } })
  const backup = cluster.skein(
    host,
    'volume',
    'backup',
    'vs',
    '--stop',
    '--to',
    `${host.dir}/backups`,
  )
  await once(events, 'data')
  process.kill(cluster.daemonPid(host), 'SIGKILL')
  await until(
    async () => (await state()) !== before && (await state()).startsWith('running'),
    20_000,
    () => 'the container is still stopped',
  )
  await cluster.startDaemon(host)
  await backup
  t.match(await state(), /^running/)
  await docker(`rm -f ${own}`)
})

t.test('a task that fails its health check after a pause is replaced', async t => {
  const before = await container()
  await attemptsWith(() => docker(`cp /etc/passwd ${before}:/sick`))
  await until(
    async () => !['', before].includes(await container()),
    60_000,
    () => 'the unhealthy task is still running',
  )
  t.match(await skein('service ps db --no-trunc'), /health check failed/)
})

t.test('the engine can stop a paused container, which the lease depends on', async t => {
  const id = await container()
  t.equal(await attemptsWith(() => docker(`stop -t 1 ${id}`)), 2)
  t.equal(await docker(`ps -q --filter id=${id}`), '')
})

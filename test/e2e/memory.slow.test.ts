// Goal: when a node runs out of memory, the kernel kills the right process, and status says so.
// Method: a leak beside a larger Redis, on one host whose cgroup is limited to 1 GiB.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { leakCommand } from '../lab/memory.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const WAIT_MS = 15_000

const cluster = await clusterFor(t, 'memory', { hosts: 1, memoryMiB: { h1: 1024 } })
const h1 = cluster.firstHost()
const skein = (line: string, ...rest: string[]): Promise<string> =>
  cluster.run(h1, ...line.split(' '), ...rest)
const create = (flags: string, ...command: string[]): Promise<string> =>
  skein(`service create --detach --restart-condition none ${flags}`, ...command)

async function shows(line: string, pattern: RegExp): Promise<string> {
  let text = ''
  const read = async (): Promise<string> =>
    (text = (await cluster.skein(h1, ...line.split(' '))).stdout)
  await until(
    async () => pattern.test(await read()),
    WAIT_MS,
    () => `no ${pattern} in: ${text}`,
  )
  return text
}

async function containerOf(service: string): Promise<string> {
  await shows(`service ps ${service}`, /Running +Running/)
  return h1.docker('ps', '-q', '--filter', `name=${service}`)
}

async function untilScore(container: string, isRight: (score: number) => boolean): Promise<void> {
  const pid = await h1.docker('inspect', '-f', '{{.State.Pid}}', container)
  const score = (): number => Number(readFileSync(`/proc/${pid}/oom_score_adj`, 'utf8'))
  await until(
    async () => isRight(score()),
    WAIT_MS,
    () => `${container} has the score ${score()}`,
  )
}

await create('--name db --priority 100 --reserve-memory 600M --limit-memory 700M skein/redis:7')
const db = await containerOf('db')
await until(
  async () => (await h1.docker('exec', db, 'redis-cli', 'ping')) === 'PONG',
  WAIT_MS,
  () => 'Redis is not responding',
)
for (const key of ['a', 'b'])
  await h1.docker('exec', db, 'redis-cli', 'setrange', key, `${270 * 2 ** 20}`, 'x')

t.test("a child process that is killed at its container's limit is reported", async t => {
  await create(
    '--name workers --limit-memory 32M skein/tools:1 sh -c',
    '"$@"; sleep 1000',
    'sh',
    ...leakCommand(),
  )
  const status = await shows('status', /had 1 process killed, because workers.1 reached its/)
  t.notMatch(status, 'ran out of memory')
})

t.test('a leak is killed instead of a larger Redis, and the node is reported', async t => {
  await create('--name leak --priority -100 --limit-memory 900M skein/tools:1', ...leakCommand())
  await shows('service ps --no-trunc leak', /killed by SIGKILL: the node ran out of memory/)
  t.match(
    await shows('status', /h1 +ran out of memory/),
    /users: db.1 \(5\d\d MiB\), leak.1 \(\d{3} MiB/,
  )
  t.equal(await h1.docker('exec', db, 'redis-cli', 'dbsize'), '2')
  t.equal(h1.memory().systemKills, 0)
})

t.test('adopted containers follow a change of priority without a restart', async t => {
  const workers = await containerOf('workers')
  await untilScore(workers, score => score === 1000)
  await cluster.stopDaemon(h1)
  await cluster.startDaemon(h1)
  await shows('status', /h1 +ran out of memory/)
  await skein('service update --detach --priority 200 workers')
  await untilScore(workers, score => score < 100)
  t.same([await containerOf('db'), await containerOf('workers')], [db, workers])
})

t.test('a standalone container is ranked too', async t => {
  const run = 'docker -H unix:///run/skein/skein.sock run -d --name box skein/tools:1 sleep 1000'
  const { stdout, stderr } = await h1.exec(run.split(' '))
  t.equal(stderr, '')
  await untilScore(stdout.trim(), score => score === 1000)
})
